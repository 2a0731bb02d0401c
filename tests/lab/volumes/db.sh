#!/bin/sh
# db KIND init|run|check FOLDER: a database with the table `log`, which has the numbers from 1 on.
set -eu
kind=$1 what=$2 data=$3
PATH=$(echo /usr/lib/postgresql/*/bin):/usr/sbin:/usr/bin:/bin
export PGHOST=/tmp PGDATABASE=postgres PGUSER=nobody MYSQL_UNIX_PORT=/tmp/maria.sock
maria="--no-defaults --datadir=$data --innodb-log-file-size=8M --innodb-buffer-pool-size=32M --skip-networking"

sql() {
    case $kind in
    postgres) psql -qAt -v ON_ERROR_STOP=1 "$@" ;;
    maria) mariadb --no-defaults -u root -N --unbuffered test ;;
    sqlite) sqlite3 -bail -cmd '.timeout 20000' "$data/db" ;;
    esac
}
start() {
    case $kind in
    postgres) rm -f "$data/postmaster.pid"; postgres -D "$data" -k /tmp -h '' -c jit=off -c max_wal_size=32MB >&2 & ;;
    maria) mariadbd $maria >&2 & ;;
    sqlite) sleep infinity & ;;
    esac
    server=$!
    until echo 'select 1;' | sql >/dev/null 2>&1; do kill -0 $server; sleep 0.3; done
}
stop() { if [ $kind = postgres ]; then kill -INT $server; else kill $server; fi; wait $server || true; }
# Each transaction adds a number, and changes old rows all over the table `pad`. Its sum stays 0.
load() {
    while :; do
        n=$((n + 1))
        echo "begin; insert into log values ($n); update pad set v = v + 1 where k = $((n * 7919 % 20000 + 1));
              update pad set v = v - 1 where k = $((n * 104729 % 20000 + 1)); commit; select $n;"
        [ $((n % ${ROWS_AT_ONCE:-10})) != 0 ] || sleep 0.3
    done
}

case $what in
init)
    case $kind in
    postgres) initdb -D "$data" -N --locale=C --data-checksums --wal-segsize=1 >/dev/null ;;
    maria) mariadb-install-db $maria --auth-root-authentication-method=normal >/dev/null ;;
    sqlite) echo 'pragma journal_mode=wal;' | sql >/dev/null ;;
    esac
    start
    { echo 'create table log (n int primary key); create table pad (k int primary key, v int, t text); begin;'
      seq 20000 | sed "s/.*/insert into pad values (&, 0, '$(printf %0200d 0)');/"; echo 'commit;'; } | sql
    [ $kind != postgres ] || echo 'create extension amcheck;' | sql
    stop
    touch "$data/made" ;;
run)
    [ -f "$data/made" ] || { echo "$kind" >>/notes/empty; exit 1; }
    start
    trap 'stop; exit' TERM
    n=$(echo 'select count(*) from log;' | sql)
    # A number is noted only after its transaction.
    load | sql >>"/notes/$kind" &
    wait ;;
check)
    start
    case $kind in
    postgres) pg_amcheck --heapallindexed --parent-check ;;
    maria) [ -z "$(mariadb-check --no-defaults -u root --extended --silent test)" ] ;;
    sqlite) [ "$(echo 'pragma integrity_check;' | sql)" = ok ] ;;
    esac
    [ "$(echo 'select sum(v) from pad; select count(*) - coalesce(max(n), 0) from log;' | sql | tr -d '\n')" = 00 ]
    echo 'select count(*) from log;' | sql
    stop ;;
esac
