# shellcheck shell=sh
# A node shares this computer's disk and clock, and must not ask public services. So these programs are replaced.
set -e
mkdir -p /usr/lib/stand-ins /etc/systemd/system/armbian-firstrun.service.d
cd /usr/lib/stand-ins
for name in timedatectl locale-gen setupcon netplan iw; do printf '#!/bin/sh\n' >$name; done
cat >curl <<'END'
#!/bin/sh
for word; do case $word in file://*) exec cat "${word#file://}" ;; esac; done
exit 6
END
cat >getent <<'END'
#!/bin/sh
[ "$1" != hosts ] && exec /usr/bin/getent "$@"
END
# The tuning profile fails, so the service of the first boot stays enabled.
printf '#!/bin/sh\nexit 1\n' >armbian-config
echo PENDING=server >/etc/default/armbian-tuning-profile
# The wizard with pages is not a part of armbian/build. This one takes the lock, and asks for ever.
cat >armbian-firstrun-gui <<'END'
#!/bin/bash
exec 9<>/run/armbian-firstlogin.lock
flock -n 9 || exit 3
echo 'Create root password:'
while :; do sleep 1; done
END
chmod 755 ./*
# armbian-common sets a search path of its own.
# shellcheck disable=SC2016
echo 'PATH=/usr/lib/stand-ins:$PATH' | tee /etc/profile.d/00-stand-ins.sh >>/usr/lib/armbian/armbian-common
printf '[Service]\nEnvironment=PATH=/usr/lib/stand-ins:/usr/sbin:/usr/bin\n' >/etc/systemd/system/armbian-firstrun.service.d/lab.conf
printf '[Service]\nExecStart=/usr/lib/stand-ins/armbian-firstrun-gui\nRestart=always\n' >/etc/systemd/system/armbian-firstrun-gui.service

# The script of the resize keeps its own decisions. With /root/needs-reboot, it takes two boots.
cat >resize <<'END'
for name in do_expand_partition do_growpart lsblk parted fdisk sfdisk partprobe growpart resize2fs; do eval "$name() { :; }"; done
findmnt() { echo /dev/stand-in; }
do_expand_filesystem() {
    sleep 3
    if rm /root/needs-reboot 2>/dev/null; then touch /run/resize2fs-reboot; else touch /root/full-size; fi
}
END
# shellcheck disable=SC2016
sed -i 's|^case "$1" in|. /usr/lib/stand-ins/resize\n&|' /usr/lib/armbian/armbian-resize-filesystem
grep -q stand-ins /usr/lib/armbian/armbian-resize-filesystem
echo 'DPkg::Pre-Invoke {"test -e /root/full-size";};' >/etc/apt/apt.conf.d/99-small-card
