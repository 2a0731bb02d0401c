# shellcheck shell=bash
# Written by skep: lets containers ask the DNS server on their own node. usage: bash containers.sh start|stop

chain=SKEP-DNS
nat() { iptables -w -t nat "$@"; }
filter() { iptables -w "$@"; }
questions=(PREROUTING -p udp --dport 53 -m addrtype --dst-type LOCAL -j "$chain")

{
    nat -D "${questions[@]}"
    filter -D INPUT -j $chain
    for table in nat filter; do
        $table -F $chain && $table -X $chain
    done
} 2>/dev/null
[ "$1" = start ] || exit 0

nat -N $chain
filter -N $chain
# A server with a socket for just that address answers from it. Not each kernel can test that.
nat -A $chain -m socket -j RETURN 2>/dev/null
for bridges in docker+ br-+; do
    # The server would answer from the address of the bridge, and the container would drop that. So the question goes
    # to that address, and the kernel puts the asked one back.
    nat -A $chain -i $bridges -j REDIRECT
    # The rest of the house bypasses a firewall such as ufw on its way to a published port, but these containers do not.
    while IFS=: read -r address port; do
        [ "$port" != 53 ] ||
            filter -A $chain -i $bridges -m conntrack --ctorigdst "$address" --ctorigdstport 53 -j ACCEPT
    done </etc/skep-floating/addresses
done
# Docker's own rules come first.
nat -A "${questions[@]}"
filter -I INPUT -j $chain
