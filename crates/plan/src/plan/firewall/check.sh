nft --check --file nftables.conf || {
    echo 'boot a kernel with CONFIG_NF_TABLES_INET, CONFIG_NFT_FIB_INET and CONFIG_NFT_CT, or remove `firewall`'
    exit 1
}
# The inventory may not know the port: your ssh configuration or a router can choose it.
for port in $(ss -Htanp | sed -n '/"sshd/s/^[A-Z]* *[0-9]* *[0-9]* *[^ ]*:\([0-9]*\) .*/\1/p'); do
    for limited in @LIMITED@; do
        [ "$port" -ge "${limited%-*}" ] && [ "$port" -le "${limited#*-}" ] || continue
        echo "sshd uses the port $port, and a limit could lock you out" >&2
        echo "leave $port out of \`firewall.limit\`"
        exit 1
    done
done
