# shellcheck shell=sh
# usage: try_login NODE HOST-KEYS ADDRESS PORT, in the folder with the settings of `skep serve`.
# Prints the node and the cause if the login fails. As root, ssh would refuse a key that a group can read.
try_login() {
    # Without its host keys, no run has given this manager a login there.
    [ -f "$2" ] || return 0
    said=$(timeout 90 setpriv --reuid skep-serve --regid skep-serve --clear-groups \
        ssh -n -F /dev/null -i login-key -i key -o IdentitiesOnly=yes -o BatchMode=yes -o ConnectTimeout=30 \
        -o StrictHostKeyChecking=yes -o UserKnownHostsFile="$2" -o UpdateHostKeys=no -o LogLevel=ERROR \
        -l root -p "$4" -- "$3" true 2>&1) ||
        printf '%s %s\n' "$1" "$(printf %s "${said:-no answer}" | grep . | tail -n 1 | tr -d '[:cntrl:]' | cut -c 1-200)"
}
