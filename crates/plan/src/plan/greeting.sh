# shellcheck shell=sh
# Written by skep: Armbian's greeting runs only on a terminal, and for five seconds at most. Otherwise it slows each
# login, and an engine that hangs keeps everybody out.
if [ -n "${PS1-}" ] && [ -t 1 ] && [ -z "${SKEP_GREETED-}${SUDO_USER-}" ] && [ ! -e ~/.hushlogin ]; then
    export SKEP_GREETED=1
    # PAM has run the other scripts.
    find /etc/update-motd.d -type f -executable ! -name '*.*' -exec grep -l THIS_SCRIPT {} + | sort |
        PATH="$PATH:/usr/sbin:/sbin" timeout 5 xargs -r -n 1 env 2>/dev/null
fi
