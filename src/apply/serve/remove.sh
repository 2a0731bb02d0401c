# Removes `skep serve`. Its unit goes last, because the next run finds the rest by it.
set -eu
systemctl disable --now --quiet skep-serve 2>/dev/null || true
rm -rf /etc/skep/serve /usr/local/lib/skep/serve /var/lib/skep-serve @NEW@
! id skep-serve >/dev/null 2>&1 || userdel skep-serve
rmdir /etc/skep /usr/local/lib/skep 2>/dev/null || true
rm -f /etc/systemd/system/skep-serve.service
systemctl daemon-reload
