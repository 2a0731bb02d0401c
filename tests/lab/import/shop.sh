# Makes the project `shop` with Docker Compose: Postgres, and a client that writes numbered rows to it.
set -e
mkdir -p /srv/shop/root/tmp /srv/shop/root/data
cd /srv/shop
mkdir -m 777 notes
chmod 1777 root/tmp
chown nobody: root/data
chmod 700 root/data
bin=$(echo /usr/lib/postgresql/*/bin)
cat >root/db <<'END'
#!/bin/sh
# The lock shows a second server on the same files, also in another container.
exec 9</data
flock -n 9 || { echo >>/notes/two-writers; exit 1; }
if [ ! -f /data/PG_VERSION ]; then
    echo "$PASSWORD" >/tmp/password
    initdb -D /data -N --locale=C -A md5 --pwfile /tmp/password --wal-segsize=1
    echo 'host all all all md5' >>/data/pg_hba.conf
    echo 'create table log (n serial primary key)' | postgres --single -D /data postgres
fi
rm -f /data/postmaster.pid
exec postgres -D /data -k /tmp -h '*' -c jit=off
END
cat >root/load <<'END'
#!/bin/sh
trap exit TERM
while :; do
    psql -qAth "$1" postgres -c 'insert into log default values returning n' >>/notes/rows 2>/dev/null
    sleep 0.05
done
END
chmod 755 root/db root/load
programs="$bin/postgres $bin/psql $bin/initdb $bin/pg_isready ${bin%bin}lib/plpgsql.so ${bin%bin}lib/dict_snowball.so
    /bin/sh /bin/sleep /bin/rm /usr/bin/flock"
tar -ch /etc/passwd /etc/group /usr/share/postgresql /usr/share/zoneinfo/Etc \
    $programs $(ldd $programs | grep -o '[[:space:]]/lib[^ ]*' | sort -u) -C root db load tmp data |
    docker import -c 'USER nobody' -c "ENV PATH=$bin:/usr/bin:/bin" -c 'STOPSIGNAL SIGINT' - localhost/postgres:1
rm -r root

echo "PASSWORD='se\$ame'" >.env
cat >compose.yaml <<'END'
# The shop's own comment.
services:
  db:
    image: localhost/postgres:1
    command: /db
    restart: always
    shm_size: 128m
    environment: {PASSWORD: "${PASSWORD}"}
    ports: ["5432:5432"]
    volumes: ["data:/data", "./notes:/notes"]
    healthcheck: {test: pg_isready -h /tmp, interval: 1s, start_period: 60s, start_interval: 1s}
  load:
    image: localhost/postgres:1
    container_name: writer
    command: /load shop-db-1
    stop_signal: SIGTERM
    restart: unless-stopped
    environment: {PGPASSWORD: "${PASSWORD}", PGCONNECT_TIMEOUT: 2}
    volumes: ["./notes:/notes"]
    depends_on: {db: {condition: service_healthy}}
volumes:
  data:
END
docker compose up -d
