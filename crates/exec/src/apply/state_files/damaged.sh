# Sets a file aside with which the engine or containerd does not start.
stop_engine
file=@FILE@
systemctl stop @UNIT@
[ ! -e "$file" ] || mv -f "$file" "$file.damaged"
systemctl reset-failed @UNIT@ 2>/dev/null || true
trap - EXIT
start_engine
