# Settings of this node. /usr/share/fleet/fleetd.yaml lists all settings with their defaults.
node:
  data-dir: /var/lib/fleet
