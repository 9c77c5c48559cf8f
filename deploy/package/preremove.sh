#!/bin/sh
# Runs before the package is removed or upgraded. On removal, dpkg passes "remove" and rpm passes
# 0, the number of versions left. A service that runs from the operator's own unit in /etc keeps running.
set -e

case "$1" in
remove | 0)
	for unit in kmsd.service kmsd-disk.socket kmsd-k8s-plugin.service; do
		if [ -d /run/systemd/system ] && [ ! -e "/etc/systemd/system/$unit" ]; then
			systemctl disable --now "$unit"
		fi
	done
	;;
esac
