"""Prints the number of the active keyboard layout, according to Xlib. An argument first activates that layout."""

import ctypes
import sys

CORE_KEYBOARD = 0x100

xlib = ctypes.CDLL("libX11.so.6")
xlib.XOpenDisplay.restype = ctypes.c_void_p
display = ctypes.c_void_p(xlib.XOpenDisplay(None))
for number in sys.argv[1:]:
    xlib.XkbLockGroup(display, CORE_KEYBOARD, int(number))
state = (ctypes.c_ubyte * 32)()
xlib.XkbGetState(display, CORE_KEYBOARD, state)
print(state[0])
