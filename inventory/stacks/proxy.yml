# A proxy with certificates of Let's Encrypt, at one address that survives a node. In the inventory:
#
#   stacks:
#     proxy: {files: [stacks/proxy.yml]}
#   floating:
#     web: {address: 192.168.2.50, port: 443}
#
# Let your router forward the ports 80 and 443 to 192.168.2.50, and set DOMAIN in the file .env beside this one.

services:
  caddy:
    image: caddy:2
    command: caddy reverse-proxy --from ${DOMAIN:-hello.home.lan} --to hello:80
    networks: [apps]
    # Ports of the host show the proxy who asks. The address follows the task.
    ports:
      - {published: 80, target: 80, mode: host}
      - {published: 443, target: 443, mode: host}
    # The certificates are on a share, so the task finds them on every node: see docs/sharing.md.
    volumes: ["${SHARED:-/mnt/shared}:/data"]
    deploy:
      replicas: 1
      endpoint_mode: dnsrr
      update_config: {failure_action: rollback}

  hello:
    image: nginx:1-alpine
    networks: [apps]
    deploy: {replicas: 2, endpoint_mode: dnsrr, update_config: {failure_action: rollback}}

networks:
  apps:
