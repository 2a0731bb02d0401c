# shellcheck shell=sh
# Installs the package $1. An SSH server that comes with it listens neither now nor after the next boot.
export DEBIAN_FRONTEND=noninteractive
exec 9>/run/skep-tests-apt.lock && flock 9

stop=/etc/ssh/sshd_not_to_be_run
if [ ! -e /usr/sbin/sshd ] && [ ! -e $stop ]; then
    mkdir -p /etc/ssh && echo "skep's tests are installing packages" >$stop
    trap '{ systemctl disable ssh.service ssh.socket || update-rc.d ssh disable; } 2>/dev/null; rm $stop' EXIT
fi
apt-get -qq update
apt-get -qq -o DPkg::Lock::Timeout=120 install --no-install-recommends --no-remove "$1" 9>&-
