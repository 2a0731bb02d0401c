# Switches backups, `serve` and the firewall on. The laptop at $LAPTOP is also the NAS and the git server.
set -e
cp .ssh/id_ed25519 inventory/nas.key
(umask 077; echo barley-and-rye >inventory/backup.password)
cat >>inventory/cluster.yml <<END
backup: {to: "sftp:pi@$LAPTOP:/backup", credentials: nas.key, password: {file: backup.password}, volumes: {/srv/shop/notes: freeze, /srv/vault/cache: cache}}
serve: {on: n2, repository: "pi@$LAPTOP:home.git", page: true}
firewall: true
END
git config --global user.name pi
git config --global user.email pi@localhost
git init -qb main --bare home.git
git init -qb main
git remote add origin home.git
