# Settings of this node. /usr/share/fleet/fleetd.yaml, or config/fleetd.yaml of the archive, lists all settings with their defaults.
node:
  data-dir: /var/lib/fleet
