# yaml-language-server: $schema=./schema.json
#
# Three amd64 machines at home. The first one manages the swarm, and shares a directory that the others mount. So a
# container finds its files on every machine.

name: home

# Here, skep logs in as root with a key. For another user, write `user: NAME`; skep then uses sudo.
defaults:
  user: root

# One manager is enough if the swarm need not replace failed tasks while n1 is off.
# If any one machine may fail, make all three managers.
nodes:
  n1: {address: 192.168.2.1, role: manager}
  n2: {address: 192.168.2.2, role: worker}
  n3: {address: 192.168.2.3, role: worker}

shares:
  shared:
    server: n1
    path: /srv/shared
    clients: [192.168.2.0/24]
    # With all_squash, every client acts as user 1000 of the server. Programs that change the owner of files
    # (most databases) do not work here.
    options: [rw, sync, no_subtree_check, all_squash, anonuid=1000, anongid=1000]
    mount: {at: /mnt/shared}

firewall: auto
