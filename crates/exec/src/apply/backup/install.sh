# Opens the repository with the files that skep has sent, and only then puts them in their places.
set -eu
new=@NEW@ settings=@SETTINGS@ program=@PROGRAM@ service=@SERVICE@ timer=@TIMER@ again=@AGAIN@ share=@SHARE@ repository=@REPOSITORY@
recheck=@RECHECK@ frequent=@FREQUENT@
trap 'rm -rf "$new"' EXIT
umask 077
if [ ! -f "$new/password" ]; then
    for file in "$settings/password" "$settings"/credentials*; do [ ! -f "$file" ] || cp "$file" "$new"; done
fi
# If this node serves the share with the backups, it writes there as root, and the others as the share's owner.
if [ "$share" ] && mountpoint -q "$share"; then
    setpriv --reuid "$(stat -c %u "$share")" --regid "$(stat -c %g "$share")" --clear-groups mkdir -p "$repository"
    chmod g+s "$repository"
fi
# The agent has started this script.
agent=/proc/$PPID/exe
# The old settings may be damaged, and the new ones replace them.
[ "$recheck" = false ] || "$agent" backup recheck 2>/dev/null || true
# If this fails, skep reads the cause from a file.
"$agent" backup open 2>/dev/null
# restic lets the group read new files if it may read the file `config`.
[ -z "$share" ] || chmod -R g+rX "$repository"

put() { # MODE FROM TO
    ! cmp -s "$2" "$3" || { chmod "$1" "$3" && return; }
    install -m "$1" "$2" "$3.new"
    sync -d "$3.new"
    mv "$3.new" "$3"
}
(umask 022 && mkdir -p "${program%/*}" "${settings%/*}")
mkdir -p "$settings"
put 700 "$agent" "$program"
put 644 "$new/service" "$service"
put 600 "$new/password" "$settings/password"
for file in "$settings"/credentials*; do [ -f "$new/${file##*/}" ] || rm -f "$file"; done
for file in "$new"/credentials*; do [ ! -f "$file" ] || put 600 "$file" "$settings/${file##*/}"; done
# A node command only changes the list of nodes, and a reload of systemd takes a board seconds.
runs() { # FROM TIMER
    cmp -s "$1" "$2" && systemctl is-enabled --quiet "${2##*/}" && systemctl is-active --quiet "${2##*/}" &&
        ! systemctl show -P NeedDaemonReload "${2##*/}" skep-backup@nightly.service | grep -q yes
}
if runs "$new/timer" "$timer" && runs "$new/again" "$again"; then
    :
elif [ -s "$new/timer" ]; then
    put 644 "$new/timer" "$timer"
    put 644 "$new/again" "$again"
    systemctl enable --quiet skep-backup.timer skep-backup-again.timer
    systemctl restart skep-backup.timer skep-backup-again.timer
else
    # Otherwise systemd warns of each file that has just changed.
    systemctl daemon-reload
    for file in "$timer" "$again"; do
        [ -f "$file" ] || continue
        systemctl stop "${file##*/}"
        systemctl disable --quiet "${file##*/}"
    done
    rm -f "$timer" "$again"
    systemctl daemon-reload
fi
if runs "$new/frequent" "$frequent"; then
    :
elif [ -f "$new/frequent" ]; then
    put 644 "$new/frequent" "$frequent"
    systemctl enable --quiet --now "${frequent##*/}"
elif [ -f "$frequent" ]; then
    systemctl stop "${frequent##*/}"
    systemctl disable --quiet "${frequent##*/}"
    rm "$frequent"
    systemctl daemon-reload
fi
# This comes last, so the next run repeats an installation that was interrupted.
put 600 "$new/settings.json" "$settings/settings.json"
