# Written by skep. Loads its table again if something has removed it, such as `flush ruleset` in /etc/nftables.conf.

while :; do
    nft monitor destroy tables | while :; do
        nft list chain inet skep guard 2>/dev/null | grep -q drop || nft -f /etc/skep-firewall/nftables.conf
        # It goes on after an event, and after a minute without one.
        read -r -t 60
        [ $? = 1 ] && break
    done
    sleep 1
done
