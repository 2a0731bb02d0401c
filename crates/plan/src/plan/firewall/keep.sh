# Written by skep. `load` loads its table. `watch` loads it again whenever something has changed or removed it, such as
# `flush ruleset` in /etc/nftables.conf.

loaded=/run/skep-firewall/loaded

load() {
    nft -f /etc/skep-firewall/nftables.conf && nft --stateless list table inet skep >$loaded.$$ && mv $loaded.$$ $loaded
}

watch() {
    while :; do
        nft monitor | grep --line-buffered ' inet skep' | while :; do
            [ "$(nft --stateless list table inet skep 2>/dev/null)" = "$(<$loaded)" ] || load
            # It goes on after an event, and after a minute without one.
            read -r -t 60
            [ $? = 1 ] && break
        done
        sleep 1
    done
}

"$1"
