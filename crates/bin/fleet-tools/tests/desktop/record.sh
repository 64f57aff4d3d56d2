#!/bin/sh
# Writes its arguments to a file in the working folder, one per line.
printf '%s\n' "$@" > arguments
