# A proxy with certificates of Let's Encrypt, at one address that survives a node. In the inventory:
#
#   stacks:
#     proxy: {files: [stacks/proxy.yml]}
#   floating:
#     web: {address: 192.168.2.50, port: 443}
#
# The proxy keeps its certificates and their keys in the folder `proxy` of the share `shared`, so its task finds them on
# every node. home.yml has such a share. Any service that mounts the whole share can read them.
#
# It proves that the domain is yours with a DNS record, so your router need not forward a port.
#
# 1. Write `DOMAIN=` with a public domain of yours into the file .env beside this one.
# 2. Let hello.DOMAIN point to 192.168.2.50, in that domain or in the DNS server of your house.
# 3. Get a token that may edit the domain's records, and let `dns_token` below name its source. For another provider than
#    Cloudflare, https://go-acme.github.io/lego/dns/ has its name and its variable.

services:
  traefik:
    image: traefik:v3.6
    command:
      - --providers.swarm.exposedbydefault=false
      - --entrypoints.web.address=:80
      - --entrypoints.web.http.redirections.entrypoint.to=websecure
      - --entrypoints.websecure.address=:443
      - --entrypoints.websecure.http.tls.certresolver=letsencrypt
      - --certificatesresolvers.letsencrypt.acme.storage=/certificates/acme.json
      - --certificatesresolvers.letsencrypt.acme.dnschallenge.provider=cloudflare
      # The DNS server of your house may hide the record.
      - --certificatesresolvers.letsencrypt.acme.dnschallenge.resolvers=1.1.1.1:53
    environment: {CF_DNS_API_TOKEN_FILE: /run/secrets/dns_token}
    secrets: [dns_token]
    networks: [apps]
    # Ports of the host show the proxy who asks. The address follows the task.
    ports:
      - {published: 80, target: 80, mode: host}
      - {published: 443, target: 443, mode: host}
    volumes:
      - certificates:/certificates
      # Traefik asks a manager for the labels of the services. That gives it all rights in the swarm.
      - /var/run/docker.sock:/var/run/docker.sock:ro
    deploy:
      replicas: 1
      endpoint_mode: dnsrr
      placement: {constraints: [node.role == manager]}
      update_config: {failure_action: rollback}

  hello:
    image: nginx:1-alpine
    networks: [apps]
    deploy:
      replicas: 2
      update_config: {failure_action: rollback}
      labels:
        traefik.enable: "true"
        traefik.http.routers.hello.rule: Host(`hello.${DOMAIN:-example.com}`)
        traefik.http.services.hello.loadbalancer.server.port: "80"

networks:
  apps:

volumes:
  certificates: {share: shared/proxy}

secrets:
  # `skep serve` runs no command of the repository. For it, use an encrypted file: {file: dns-token.age}
  dns_token: {command: "pass show dns-token"}
