#!/bin/sh
# Starts Chromium so that it reaches only this machine.
exec chromium --no-proxy-server '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1' "$@"
