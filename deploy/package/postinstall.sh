#!/bin/sh
# Runs after the package is installed or upgraded. It does not start kmsd: a new node needs
# "kmsd setup" first, and an upgrade must restart one node at a time.
set -e

getent passwd kmsd >/dev/null ||
	useradd --system --user-group --home-dir /var/lib/kmsd --no-create-home --shell /usr/sbin/nologin kmsd
[ -e /var/lib/kmsd ] || install -d -o kmsd -g kmsd -m 0700 /var/lib/kmsd
[ -e /var/backups/kmsd ] || install -d -o kmsd -g kmsd -m 0700 /var/backups/kmsd

ours=/usr/lib/systemd/system/kmsd.service
yours=/etc/systemd/system/kmsd.service
if [ -f "$yours" ] && [ "$yours" -ot "$ours" ]; then
	echo "kmsd: $yours is older than the unit of this package, and systemd uses it instead of $ours." >&2
	echo "kmsd: Compare the two units. Remove the older one to run this package's binary." >&2
fi
[ ! -d /run/systemd/system ] || systemctl daemon-reload
