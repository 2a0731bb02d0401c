# Removes `skep serve`. Its unit goes last, because the next run finds the rest by it.
set -eu
settings=@SETTINGS@ programs=@PROGRAMS@
systemctl disable --now --quiet skep-serve 2>/dev/null || true
rm -rf "$settings" "$programs" @STATE@ @NEW@
! id skep-serve >/dev/null 2>&1 || userdel skep-serve
rmdir "${settings%/*}" "${programs%/*}" 2>/dev/null || true
rm -f @UNIT@
systemctl daemon-reload
