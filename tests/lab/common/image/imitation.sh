# shellcheck shell=sh
# Stands in for the scripts of Armbian's first boot, with the traits of release 26.11 and of later ones.
set -e
cd /usr/lib/armbian

cat >armbian-firstlogin <<'END'
#!/bin/bash
marker=/root/.not_logged_in_yet
tty -s || exit
trap '[ -z "$is_through" ] || rm -f $marker' EXIT
trap exit HUP TERM
log_out_if_done() { [ -f $marker ] || { kill -HUP $PPID; exit; }; }
ask() { [ "${!1}" ] || read -rp "$2" "$1"; }
. $marker

# All other questions have defaults.
[[ $PRESET_ROOT_PASSWORD && $PRESET_USER_NAME && $PRESET_USER_PASSWORD ]] && is_unattended=yes
if [ -z "$is_unattended" ]; then
    echo 'Press Enter'
    until read -rt 1; do log_out_if_done; done
    [ "$PRESET_ROOT_PASSWORD$PRESET_USER_NAME" ] || armbian-firstrun-gui --text
fi
exec 9<>/run/armbian-firstlogin.lock
# The other console keeps its shell.
flock -n 9 || exit
log_out_if_done
rm -f /etc/systemd/system/serial-getty@.service.d/override.conf
systemctl daemon-reload
systemctl is-system-running --wait >/dev/null

ask PRESET_ROOT_PASSWORD 'Create root password: '
echo "root:$PRESET_ROOT_PASSWORD" | chpasswd
ask PRESET_USER_NAME 'User: '
ask PRESET_USER_PASSWORD 'Password of that user: '
useradd -m -s /bin/bash -G sudo "$PRESET_USER_NAME"
echo "$PRESET_USER_NAME:$PRESET_USER_PASSWORD" | chpasswd
if [ "$PRESET_USER_KEY" ]; then
    curl "$PRESET_USER_KEY" | su "$PRESET_USER_NAME" -c 'mkdir -m 700 ~/.ssh; cat >~/.ssh/authorized_keys'
fi
systemctl restart ssh
is_through=yes
rm /root/.defer_rootfs_resize && systemctl restart armbian-resize-filesystem
[ ! -f /root/provisioning.sh ] || . /root/provisioning.sh
END
echo '[ ! -f /root/.not_logged_in_yet ] || bash /usr/lib/armbian/armbian-firstlogin' >/etc/profile.d/armbian-check-first-login.sh

cat >armbian-firstrun <<'END'
#!/bin/bash
if [ ! -e /var/lib/armbian-has-keys ]; then
    sed -i 's/^AcceptEnv/#&/' /etc/ssh/sshd_config
    # An emulated board would need minutes for an RSA key.
    rm /etc/ssh/ssh_host*
    ssh-keygen -qt ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
    systemctl restart ssh
    touch /var/lib/armbian-has-keys
fi
# After a failure of the tuning, it stays enabled, and still ends with 0.
! armbian-config || systemctl disable armbian-firstrun
END

cat >armbian-resize-filesystem <<'END'
#!/bin/bash
case "$1" in
start)
    [[ -e /root/.defer_rootfs_resize && -e /root/.not_logged_in_yet ]] && exit
    rm -f /root/.defer_rootfs_resize
    do_expand_filesystem
    [ -e /run/resize2fs-reboot ] || systemctl disable armbian-resize-filesystem
esac
END

unit() {
    printf '[Unit]\nAfter=%s\n[Service]\nType=%s\nRemainAfterExit=yes\nExecStart=/usr/lib/armbian/%s start\n' "$2" "$3" "$1"
    printf '[Install]\nWantedBy=multi-user.target\n'
}
unit armbian-firstrun ssh.service simple >/lib/systemd/system/armbian-firstrun.service
unit armbian-resize-filesystem local-fs.target oneshot >/lib/systemd/system/armbian-resize-filesystem.service
