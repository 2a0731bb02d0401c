# shellcheck shell=bash
# Written by skep. usage: bash containers.sh start|stop
#
# A DNS server answers the containers of its own node from the address of their bridge, and they drop that answer. So
# their questions go to that address, and the kernel puts the asked one back.

chain=SKEP-DNS
nat() { iptables -w -t nat "$@"; }
jump=(PREROUTING -p udp --dport 53 -m addrtype --dst-type LOCAL -j "$chain")

{ nat -D "${jump[@]}"; nat -F $chain; nat -X $chain; } 2>/dev/null
[ "$1" = start ] || exit 0

nat -N $chain
# A server with a socket for just that address answers from it. Not each kernel can test that.
nat -A $chain -m socket -j RETURN 2>/dev/null
nat -A $chain -i docker+ -j REDIRECT
nat -A $chain -i br-+ -j REDIRECT
# Docker's own rules come first.
nat -A "${jump[@]}"
