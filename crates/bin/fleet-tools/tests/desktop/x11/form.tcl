# A form that writes the effect of each button to the file `log`.
proc log {line} {
    set file [open log a]
    puts $file $line
    close $file
}
wm title . Order
option add *font {{DejaVu Sans} -14}
pack [button .ask -text Ask -command {log [tk_messageBox -title Question -message Really? -type yesno]}] -pady 8
pack [button .discard -text "Don't Save" -command {log discarded}] -pady 8
pack [label .balance -text "Balance: (120.50)"] [label .rate -text "Rate: .75"] -pady 8

# A button with the steep gradient of Java's Swing.
pack [canvas .submit -width 400 -height 40 -highlightthickness 0]
for {set y 0} {$y < 24} {incr y} {
    set shade [expr {255 - 4 * abs($y - 7)}]
    .submit create line 100 [expr {$y + 8}] 180 [expr {$y + 8}] -fill [format #%02x%02x%02x $shade $shade $shade]
}
.submit create rectangle 99 7 180 32 -outline #7a8a99
.submit create text 140 20 -text Submit -font {{DejaVu Sans} -12 bold} -fill #333333
bind .submit <1> {log submitted}
