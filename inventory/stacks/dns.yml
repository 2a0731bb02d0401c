# The DNS server of a house, at one address that survives a node. In the inventory:
#
#   stacks:
#     dns: {files: [stacks/dns.yml]}
#   floating:
#     dns: {address: 192.168.2.53, dns: home.lan}
#
# Then name 192.168.2.53 as the DNS server in your router's DHCP. Give the nodes themselves another one: they must
# find the registry while this stack does not run.

services:
  server:
    image: coredns/coredns:1.12.1
    command: -conf /Corefile
    configs: [{source: corefile, target: /Corefile}]
    # Ports of the host show the server who asks, and need no IP_VS. On Ubuntu and Armbian, systemd-resolved may have
    # port 53: `DNSStubListener=no` in /etc/systemd/resolved.conf frees it.
    ports:
      - {published: 53, target: 53, protocol: udp, mode: host}
      - {published: 53, target: 53, protocol: tcp, mode: host}
    deploy:
      mode: global
      endpoint_mode: dnsrr
      # One node after another, so that the address always has a place.
      update_config: {parallelism: 1, delay: 10s, failure_action: rollback}

configs:
  corefile: {file: ./Corefile}
