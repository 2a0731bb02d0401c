# A stand-in for the wizard of older Armbian images, which removes its marker early.
set -e
mkdir -p /usr/lib/armbian
cat > /usr/lib/armbian/armbian-firstlogin <<'END'
#!/bin/bash
marker=/root/.not_logged_in_yet
. $marker
rm -f /etc/systemd/system/{getty,serial-getty}@.service.d/override.conf
systemctl daemon-reload
if [ "$PRESET_ROOT_PASSWORD" ]; then
    # skep has logged in with the image's password by then.
    until [ -s /root/.ssh/authorized_keys ]; do sleep 0.2; done
else
    read -rsp 'Create root password: ' PRESET_ROOT_PASSWORD
fi
echo "root:$PRESET_ROOT_PASSWORD" | chpasswd
# The first boot goes on to new host keys, so skep has to log in again.
touch /run/go-on
[ "$PRESET_USER_NAME" ] || read -rp 'Please provide a username: ' PRESET_USER_NAME
PRESET_USER_NAME=${PRESET_USER_NAME,,}
useradd -m -s /bin/bash -G sudo "$PRESET_USER_NAME"
echo "$PRESET_USER_NAME:$PRESET_USER_PASSWORD" | chpasswd
rm $marker
# Presets can name a file with other keys for root. By then skep has logged in again.
while systemctl is-enabled -q armbian-firstrun; do sleep 0.2; done
until pgrep -f ' serve$' >/dev/null; do sleep 0.2; done
sleep 5
: > /root/.ssh/authorized_keys
sleep 2
touch /run/wizard-is-over
END
echo '[ ! -f /root/.not_logged_in_yet ] || bash /usr/lib/armbian/armbian-firstlogin' > /etc/profile.d/armbian-check-first-login.sh
