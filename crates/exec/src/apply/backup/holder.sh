# shellcheck shell=sh
# What the scripts of a holder share.
# An sshd that has got its port from systemd may fail to take it again in a reload. A restart keeps all sessions too.
reload_sshd() {
    if systemctl is-active --quiet ssh.socket; then systemctl try-restart ssh; else systemctl try-reload-or-restart ssh; fi
}
