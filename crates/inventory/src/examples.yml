# An example for each key of the inventory, by the section of the schema. Those of `Node` are also used for `defaults`.
File:
  $schema: schema.json
  accept: [swarm-managers]
  backup: {to: /mnt/nas/backup}
  boot: {reboot: auto}
  ca: home-ca.pem
  defaults: {user: pi}
  engine: {source: docker}
  files: {site: {from: site, to: /srv/site}}
  firewall: true
  floating: {web: {address: 192.168.2.50, port: 443}}
  heartbeat: {file: heartbeat.url}
  hooks: [{name: greet, when: after, phase: all, run: echo done}]
  messages_per_day: 20
  name: home
  nodes: {n1: {address: 192.168.2.11, role: manager}}
  notify: [{file: ntfy.url}]
  plugins: {sshfs: {image: "vieux/sshfs:latest"}}
  quiet_hours: "22:00-07:00"
  serve: {page: true}
  shares: {data: {server: n1, path: /srv/data, clients: [192.168.2.0/24]}}
  stacks: {web: {files: [web.yml]}}
  swarm: {task_history: 2}
  templates: templates
Backup:
  at: "03:00"
  credentials: s3.env
  keep: {daily: 7, weekly: 4}
  longest_freeze: 10m
  folder: /mnt/disk/backups
  holders: [n1, n2]
  password: {file: backup.password}
  to: /mnt/nas/backup
  volumes: {web_cache: cache, db_data: freeze}
BackupTarget: {credentials: s3.env, to: /mnt/nas/backup}
FrequentRule: {before: pg_dumpall -f /dumps/all.sql, every: 15m, live: true, service: web_db}
Boot: {manage: true, reboot: auto}
Disk: {format: ext4, id: usb-Samsung_T7_S5T1}
Download: {sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08, url: "https://example.net/plugin"}
Engine:
  group: [pi]
  hold: true
  options: {log-driver: local}
  proxy: {http: "http://proxy.example.net:3128"}
  registry_mirrors: ["https://mirror.example.net"]
  repository: {url: "https://mirror.example.net/docker", key: docker.asc}
  source: docker
  version: "28.*"
Files: {from: site, mode: "0644", on: [n1, n2], owner: "1000:1000", restart: true, template: true, to: /srv/site}
FirstLogin:
  account: pi
  hostname: n1
  keys: [~/.ssh/id_ed25519.pub]
  keys_only: true
  locale: en_US.UTF-8
  new_password: {env: NEW_PASSWORD}
  password: {env: FIRST_PASSWORD}
  time_zone: Europe/Berlin
  user: root
Floating: {address: 192.168.2.50, dns: router.lan, on: [n1, n2], port: 443}
GitRepository: {branch: main, host_key: "SHA256:…", inventory: cluster.yml, url: "https://example.net/home.git"}
Hook: {name: greet, on: [n1, n2], phase: packages, run: echo done, script: greet.sh, timeout: 5m, when: after}
Keep: {daily: 7, monthly: 6, weekly: 4, yearly: 1}
Limits: {limit: {9000: [192.168.2.0/24]}}
Mount: {at: /mnt/data, on: [n1, n2], options: [noatime], remote: /data}
Node:
  address: 192.168.2.11
  advertise: 192.168.2.11
  connection: local
  devices: {zigbee: /dev/serial/by-id/usb-ITead_Sonoff-if00-port0}
  disks: {/srv/data: {id: usb-Samsung_T7_S5T1, format: ext4}}
  first_login: {account: pi}
  host_key: "SHA256:…"
  jump: pi@192.168.2.1
  key: ~/.ssh/id_ed25519
  key_passphrase: {env: KEY_PASSPHRASE}
  keys: [~/.ssh/id_ed25519]
  known_hosts: known_hosts
  labels: {room: cellar}
  mac: "02:00:5e:10:00:01"
  name: n1
  password: {env: SSH_PASSWORD}
  port: 2222
  proxy_command: nc %h %p
  role: manager
  sudo: always
  sudo_password: {env: SUDO_PASSWORD}
  user: pi
Page: {names: [status.lan], password: {file: page.password}, port: 9328, proxy: {from: [192.168.2.0/24], secret: {file: proxy.secret}}}
PageProxy: {from: [192.168.2.0/24], secret: {file: proxy.secret}}
Plugin:
  arguments: [--verbose]
  image: "vieux/sshfs:latest"
  program: {arm64: {url: "https://example.net/plugin", sha256: "…"}}
  settings: [DEBUG=1]
Proxy: {http: "http://proxy.example.net:3128", https: "http://proxy.example.net:3128", no_proxy: [localhost]}
Repository: {key: docker.asc, key_fingerprint: 9DC858229FC7DD38854AE2D88D81803C0EBFCD88, suite: trixie, url: "https://mirror.example.net/docker"}
Serve:
  age_key: age.key
  commands: true
  every: 5m
  files: [.env]
  git_credentials: git.credentials
  git_crypt_key: git-crypt.key
  hosts: true
  images: {web_app: update}
  on: [n1]
  page: {password: {file: page.password}}
  port: 9327
  registry_logins: docker.json
  repository: {url: "https://example.net/home.git", branch: main}
  window: "02:00-05:00"
Share:
  clients: [192.168.2.0/24]
  credentials: nas.credentials
  from: "nas.lan:/volume1/data"
  mode: "0775"
  mount: {at: /mnt/data}
  options: [rw, sync]
  owner: "1000:1000"
  path: /srv/data
  server: n1
Stack: {compose_on: n2, env_files: [web.env], files: [web.yml], folder: /srv/home, needs: [proxy], was: site}
Swarm: {address_pool: [10.20.0.0/16], keep_images: true, one_writer: true, subnet_size: 24, task_history: 2}
