# Starts the projects of a home by hand, with /srv/traefik and the registry $REGISTRY.
set -e
echo "{\"insecure-registries\": [\"$REGISTRY\"]}" >/etc/docker/daemon.json
sleep 1
systemctl restart docker
chmod +x /srv/traefik
ldd /bin/sh | grep -o '/lib[^ ]*' | tar -chC /srv traefik -T - | docker import -c 'ENTRYPOINT ["/traefik"]' - "$REGISTRY/traefik:3"
rm /srv/traefik
docker push -q "$REGISTRY/traefik:3"

box="image: '$REGISTRY/busybox:stable', init: true, restart: unless-stopped"
serves='command: [sh, -c, "echo $$TEXT >/tmp/index.html; exec httpd -f -h /tmp"]'
project() {
    mkdir -p "/srv/$1"
    cd "/srv/$1"
    cat >compose.yaml
    docker compose --profile more up -d
}

project proxy <<END
services:
  traefik:
    image: $REGISTRY/traefik:3
    restart: always
    command: --providers.docker --providers.docker.exposedbydefault=false --entrypoints.web.address=:80 --global.checknewversion=false
    ports: ["80:80"]
    volumes: [/var/run/docker.sock:/var/run/docker.sock:ro]
networks: {default: {name: proxy}}
END
for name in blog wiki; do
    mkdir "/srv/$name"
    echo "TEXT=$name" >"/srv/$name/web.env"
    project $name <<END
services:
  web: {$box, $serves, env_file: web.env, expose: [80], networks: [proxy],
        labels: [traefik.enable=true, "traefik.http.routers.$name.rule=Host(\`$name\`)"]}
networks: {proxy: {external: true}}
END
done
project torrent <<END
services:
  vpn: {$box, command: busybox sleep 99999, cap_add: [NET_ADMIN], devices: [/dev/null:/dev/tunnel], ports: ["8081:80"]}
  client: {$box, $serves, environment: [TEXT=torrent], profiles: [more], network_mode: "service:vpn"}
END
project assistant <<END
services:
  core: {$box, command: busybox sleep 99999, privileged: true, network_mode: host, mem_limit: 64m, stop_grace_period: 90s}
END
mkdir /srv/vault
echo open-sesame >/srv/vault/key.txt
project vault <<END
services:
  web: {$box, $serves, environment: {TEXT: vault}, container_name: vault, ports: ["127.0.0.1:8082:80"], secrets: [key],
        volumes: ["\${PWD}/cache:/cache"]}
secrets: {key: {file: key.txt}}
END
