# The functions of jobs with checked values. The others have the results of the definitions that they replace, but add no `null`
# to a text, which strict evaluation would take for a mistake of the author.

def raw: .;

def with_flag_g_: if . == null then "g" else "g" + . end;
def split($re; $flags): split_($re; $flags | with_flag_g_);
def gsub(re; f; flags): sub(re; f; flags | with_flag_g_);
def scan($re; $flags): match($re; $flags | with_flag_g_) | if .captures == [] then .string else [.captures[].string] end;
