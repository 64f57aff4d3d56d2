#!/bin/sh
# Fails as Chromium does in a container that denies namespaces.
printf '%s\n' "$@" 'No usable sandbox!' | grep sandbox >&2
exit 1
