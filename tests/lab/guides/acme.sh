# Starts Pebble on the laptop at $LAPTOP, with a DNS server that resolves every name to $BOARD.
set -eu
apt-get update -q
apt-get install -qy --no-install-recommends openssl pebble
mkdir -p /srv/acme
cd /srv/acme

# This certificate is only for Pebble's API. Pebble makes a root of its own for the certificates that it issues.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble \
    -addext "subjectAltName=IP:$LAPTOP" -keyout api.key -out api.pem
cat >pebble.json <<END
{"pebble": {
    "listenAddress": "$LAPTOP:14000", "managementListenAddress": "$LAPTOP:15000",
    "certificate": "/srv/acme/api.pem", "privateKey": "/srv/acme/api.key",
    "httpPort": 80, "tlsPort": 443
}}
END
systemd-run -u names pebble-challtestsrv -dns01 "$LAPTOP:53" -defaultIPv4 "$BOARD" -defaultIPv6 '' \
    -doh '' -http01 '' -https01 '' -tlsalpn01 '' -management 127.0.0.1:8055
systemd-run -u pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 \
    pebble -config /srv/acme/pebble.json -dnsserver "$LAPTOP:53"
curl -fsS --retry 90 --retry-delay 1 --retry-all-errors --cacert api.pem -o root.pem "https://$LAPTOP:15000/roots/0"

echo 'cacert = /srv/acme/root.pem' >~pi/.curlrc
echo "$BOARD ntfy.home.test push.home.test" >>/etc/hosts
