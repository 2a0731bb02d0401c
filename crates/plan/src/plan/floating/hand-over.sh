# Written by skep. Moves a floating address to another node before or as soon as its service stops here.
# usage: bash hand-over.sh VERB ADDRESS
#   check  keepalived's check: the service answers, and this node does not keep away from the address
#   ready  waits until keepalived would take the address. Fails if the service does not answer
#   yield  gives the address up, and keeps away from it
#   guard  from now on, gives the address up as soon as the service stops answering
#   end    ends `yield` and `guard`. Both also end by themselves, in case skep is killed

folder=/etc/skep-floating address=$2
while read -r listed probe && [ "$listed" != "$address" ]; do :; done <$folder/probes
[ "$probe" ] || exit 1
# The node has a new address, and `skep up` has not run since. Behind skep's firewall, the others only hear it then if they
# know its hardware address.
rules=/etc/skep-firewall/nftables.conf
if [[ $(</proc/net/fib_trie) != *"-- ${probe%% *}"$'\n'* &&
    $(ip -o route show match "$address" scope link) =~ dev\ ([^ ]+)\ [^$'\n']*src\ ([0-9.]+) ]]; then
    mac=$(<"/sys/class/net/${BASH_REMATCH[1]}/address")
    [[ -e $rules && $(<$rules) != *"ether saddr $mac "* ]] || probe="${BASH_REMATCH[2]} ${probe#* }"
fi
# keepalived watches this file. It has 0, or the uptime until which this node keeps away.
away=/run/skep-floating.away-$address
# How many checks in a row have succeeded.
streak=/run/skep-floating/streak-$address

read_number() { number=0; [ ! -f "$1" ] || IFS=. read -r number _ <"$1"; }
answers() { timeout "$1" bash $folder/answers.sh $probe 2>/dev/null; }
holds() { [ "$(ip -o -4 address show to "$address")" ]; }
keep_away() { read_number /proc/uptime; echo $((number + $1)) >"$away"; }

case $1 in
check)
    read_number "$streak"; before=$number
    read_number "$away"; until=$number
    read_number /proc/uptime
    ((until == 0 || until > number)) || echo 0 >"$away"
    ((until <= number)) && answers 1.8 && echo $((before + 1)) >"$streak" && exit
    echo 0 >"$streak"
    exit 1
    ;;
ready)
    # A task that has just started may need a moment to listen. keepalived wants two checks.
    while ((SECONDS < 20)); do
        read_number "$streak"
        if answers 1; then ((number < 3)) || exit 0; else ((SECONDS < 5)) || break; fi
        sleep 0.3
    done
    exit 1
    ;;
yield)
    keep_away 120
    while holds && ((SECONDS < 10)); do sleep 0.1; done
    # Requests that are on their way still need the task.
    sleep 0.5
    ;;
guard) systemd-run --quiet --collect --unit "skep-guard-$address" -p RuntimeMaxSec=3600 bash "$0" watch "$address" ;;
watch)
    # A service that is always too slow for this never counts as stopped.
    export PATIENCE=0.05
    has_answered=false
    while sleep 0.1; do
        if holds && { answers 0.3 || answers 0.3; }; then
            has_answered=true
        else
            $has_answered && holds && keep_away 3
            has_answered=false
        fi
    done
    ;;
end)
    systemctl stop "skep-guard-$address" 2>/dev/null
    read_number "$away"
    ((number == 0)) || keep_away 2
    ;;
esac
