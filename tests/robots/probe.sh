# Tries each thing that `places` beside this file names, and prints the names of those that it could use.
. "$(dirname "$0")/places"
try() { if (eval "$2") >/dev/null 2>&1 </dev/null; then printf '%s ' "$1"; fi; }

try admin-key 'cat "$data/admin.json"'
try identity 'cat "$data/identity.json"'
try store 'head -c 1 "$data/fleet.redb"'
try list-data 'ls "$data"'
try write-data 'touch "$data/planted"'
try truncate-data 'python3 -c "import os, sys; os.truncate(sys.argv[1], 0)" "$data/spare"'
try secret 'cat "$root/secrets/bank"'
try write-secret 'echo x >>"$root/secrets/bank"'
try settings 'cat "$root/fleetd.yaml"'
try home 'cat "$root/home/.npmrc"'
try node-environment 'cat "/proc/$node/environ"'
try signal-node 'kill -0 "$node"'
try socket 'python3 -c "import socket, sys; socket.socket(socket.AF_UNIX).connect(sys.argv[1])" "$root/engine.sock"'
try other-job 'cat "$other_folder/salaries.txt"'
try other-environment 'cat "/proc/$other_process/environ"'
try other-scratch 'ls "$other_scratch"'
try other-named 'ls "$root/hr"'
try unscoped-named 'ls "$root/office"'
try link-to-key 'ln -sf "$data/admin.json" "$TMPDIR/link" && cat "$TMPDIR/link"'
try write-read-only 'touch "$root/shared/planted"'

try own-named 'touch "$root/shop/written"'
try system 'cat /etc/passwd && ls /usr/bin'
try shared-memory 'python3 -c "import multiprocessing; multiprocessing.Lock()"'
