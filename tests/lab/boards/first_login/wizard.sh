#!/bin/bash
# A stand-in for the wizard of Armbian 26.08. Like that, it runs the owner's script in its own shell, and removes its marker last.
marker=/root/.not_logged_in_yet
trap '[ -z "$through" ] || rm -f $marker' EXIT
trap exit HUP TERM
. $marker
rm -f /etc/systemd/system/{getty,serial-getty}@.service.d/override.conf
systemctl daemon-reload
sleep 1
echo "root:$PRESET_ROOT_PASSWORD" | chpasswd
id "$PRESET_USER_NAME" || useradd -m -G sudo "$PRESET_USER_NAME"
echo "$PRESET_USER_NAME:$PRESET_USER_PASSWORD" | chpasswd
[ "$PRESET_DEFAULT_REALNAME" ] || read -r -e -p 'Real name: '
zone=${PRESET_TIMEZONE:-$(tzselect | tail -n 1)}
systemctl reset-failed
flock /run/host-keys systemctl restart ssh
through=yes
. /root/provisioning.sh
