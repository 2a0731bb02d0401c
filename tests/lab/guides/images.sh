# Makes the images of docs/https.md on the board, from /srv/traefik and Debian's ntfy, for the registry at $LAPTOP.
# The proxy trusts only /srv/api.pem, and containers reach only $SUBNET.
set -eu
apt-get update -q
apt-get install -qy --no-install-recommends ntfy

registry=$LAPTOP:5001
echo "{\"insecure-registries\": [\"$registry\"], \"dns\": [\"$LAPTOP\"]}" >/etc/docker/daemon.json
sleep 1
systemctl restart docker
# Docker puts its own rules first in the table `filter`, so this rule is in an earlier table.
iptables -t mangle -A FORWARD -i docker_gwbridge ! -d "$SUBNET" -j DROP

chmod +x /srv/traefik
# Traefik needs the dynamic loader, which ldd does not list for it.
ldd /bin/sh | grep -o '/lib[^ ]*' | tar -chC /srv traefik api.pem -T - |
    docker import -c 'ENTRYPOINT ["/traefik"]' -c 'ENV SSL_CERT_FILE=/api.pem' - "$registry/traefik:v3.6"
rm /srv/traefik
ldd /usr/bin/ntfy | grep -o '/lib[^ ]*' | tar -ch /usr/bin/ntfy -T - |
    docker import -c 'ENTRYPOINT ["ntfy"]' -c 'ENV PATH=/usr/bin' - "$registry/binwiederhier/ntfy:v2.34.0"
docker push -q "$registry/traefik:v3.6"
docker push -q "$registry/binwiederhier/ntfy:v2.34.0"
