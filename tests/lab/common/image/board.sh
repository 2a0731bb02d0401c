# shellcheck shell=sh
# What an image of Armbian has besides Debian and the scripts of its first boot.
set -e
chmod 755 /usr/lib/armbian/*
printf 'BOARD=lab\nBOARD_NAME="Lab board"\nVERSION=26.11.1\nVENDOR=Armbian\n' >/etc/armbian-release
echo OPENSSHD_REGENERATE_HOST_KEYS=true >/etc/default/armbian-firstrun
echo LANG=C.UTF-8 >/etc/default/locale
touch /etc/locale.gen
userdel -r pi 2>/dev/null
echo root:1234 | chpasswd
echo board >/etc/hostname
hostname board
printf 'PermitRootLogin yes\nPasswordAuthentication yes\n' >/etc/ssh/sshd_config.d/50-image.conf
mkdir -p /etc/update-motd.d /etc/systemd/system/serial-getty@.service.d
agetty='/sbin/agetty --noissue --autologin root'
[ ! -e /usr/lib/armbian/armbian-autologin-agetty ] || agetty=/usr/lib/armbian/armbian-autologin-agetty
printf '[Service]\nExecStart=\nExecStart=-%s %%I vt220\n' "$agetty" >/etc/systemd/system/serial-getty@.service.d/override.conf
# Newer images leave the resize to the end of the wizard.
if grep -q defer_rootfs_resize /usr/lib/armbian/armbian-resize-filesystem; then touch /root/.defer_rootfs_resize; fi
systemctl -q enable armbian-firstrun armbian-resize-filesystem
