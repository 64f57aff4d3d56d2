# Passes a file to the next step, which must not reach the node's keys or settings.
document: {dsl: 1.0.0, namespace: test, name: walls, version: 1.0.0}
do:
  - write:
      run:
        shell: {command: 'echo own >"$TMPDIR/note" && cp "$TMPDIR/note" note && cat /etc/hosts >/dev/null'}
  - read:
      run:
        shell:
          command: |
            data=/var/lib/fleet
            [ ! -e $data/data ] || data=$data/data
            for closed in $data/identity.json /etc/fleet/fleetd.yaml; do
              cat "$closed" 2>&1 | grep -q 'Permission denied' || { echo "$closed is open" >&2; exit 1; }
            done
            cat note
