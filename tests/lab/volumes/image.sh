# Makes the image `db` from the node's own packages.
set -e
cd /
chmod 755 db
mkdir -p -m 777 /srv/notes
programs="$(echo usr/lib/postgresql/*/bin/postgres usr/lib/postgresql/*/bin/psql usr/lib/postgresql/*/bin/pg_amcheck)
    $(echo usr/lib/postgresql/*/lib/amcheck.so usr/lib/postgresql/*/lib/plpgsql.so)
    usr/sbin/mariadbd usr/bin/mariadb usr/bin/mariadb-check usr/bin/sqlite3 bin/sh bin/sleep bin/rm bin/tr"
mkdir -p -m 1777 /srv/root/tmp
tar -ch db etc/passwd etc/group usr/share/postgresql usr/share/mysql/english usr/share/zoneinfo/Etc \
    $programs $(ldd $programs | grep -o '[[:space:]]/lib[^ ]*' | sort -u) -C /srv/root tmp 2>/dev/null |
    docker import -c 'USER nobody' -c 'ENTRYPOINT ["/db"]' - db
