# The same files on every node, in each way that skep knows: docs/sharing.md shows which one to use.
name: home
defaults: {user: root}
nodes:
  n1: {address: 192.168.2.1, role: manager}
  n2: {address: 192.168.2.2, role: manager}
  n3: {address: 192.168.2.3, role: manager}

# Copies of files on your computer.
files:
  server: {from: stacks/server.py, to: /srv/server/server.py, restart: true}

shares:
  # A directory of n1.
  shared:
    server: n1
    path: /srv/shared
    clients: [192.168.2.0/24]
    options: [rw, sync, no_subtree_check, all_squash, anonuid=1000, anongid=1000]
    mount: {at: /mnt/shared}
  # Shares of a NAS, over NFS and over SMB.
  media: {from: "192.168.2.9:/volume1/media", mount: {at: /mnt/media}}
  films:
    from: //192.168.2.9/films
    # credentials: nas.credentials    # the lines `username=…` and `password=…`; keep this file out of git
    mount: {at: /mnt/films, options: [uid=1000, gid=1000]}

# A volume plugin. It logs in with the keys of root on each node.
plugins:
  sshfs: {image: "vieux/sshfs:latest", settings: [sshkey.source=/root/.ssh]}

stacks:
  sharing: {files: [stacks/sharing.yml]}
