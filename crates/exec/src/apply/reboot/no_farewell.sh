# shellcheck shell=sh
# Keeps the engine from telling the other nodes that it leaves, at the next shutdown. The only manager looks for no node when it starts.
# The others look for one that has failed each second, but for one that has left only once a minute.
rule='OUTPUT -p udp --dport 7946 -j DROP'
at_shutdown() { # UNIT ORDER COMMAND
    systemd-run --quiet --collect --remain-after-exit --unit "$1" -p "$2" -p "ExecStop=-$3" true
}
iptables=$(PATH=$PATH:/usr/sbin:/sbin command -v iptables) &&
    at_shutdown skep-gossip-on Before=docker.service "$iptables -w -D $rule" &&
    at_shutdown skep-gossip-off After=docker.service "$iptables -w -I $rule"
