# Removes `skep serve`. Its unit and its new files go last, because the next run finds the rest by them.
set -eu
settings=@SETTINGS@ programs=@PROGRAMS@
systemctl disable --now --no-reload --quiet skep-serve 2>/dev/null || true
rm -rf "$settings" "$programs" @STATE@
! id skep-serve >/dev/null 2>&1 || userdel skep-serve
rmdir "${settings%/*}" "${programs%/*}" 2>/dev/null || true
rm -rf @NEW@ @UNIT@
systemctl daemon-reload
