# shellcheck shell=sh
# Writes /srv/real/ARCH-NAME.tar for the architecture $1 and each name in $2: Debian's programs, with the folders and owners of their usual images.
set -e
mkdir -p /srv/real
cd /srv/real
for name in $2; do
    work=/srv/real/$1-$name
    mkdir -p "/srv/real/$1/lists/partial" "$work/cache/archives/partial" "$work/root"
    export APT_CONFIG="$work/apt.conf"
    printf '%s;\n' "APT::Architecture \"$1\"" "APT::Architectures { \"$1\"; }" "Dir::Cache \"$work/cache\"" \
        "Dir::State \"/srv/real/$1\"" 'Dir::State::status "/dev/null"' 'APT::Sandbox::User "root"' >"$APT_CONFIG"
    case $name in
        nginx) packages="nginx" ;;
        postgres) packages="postgresql libnss-wrapper" ;;
        python) packages="python3" ;;
        *) packages= ;;
    esac
    apt-get -qq update
    # shellcheck disable=SC2086
    apt-get -qq install --download-only --no-install-recommends busybox-static $packages >/dev/null
    for package in "$work"/cache/archives/*.deb; do
        case ${package##*/} in
            libllvm* | libz3* | perl* | libperl* | locales* | dpkg* | iproute2*) ;;
            *) dpkg-deb -x "$package" "$work/root" ;;
        esac
    done
    (
        cd "$work/root"
        rm -rf usr/share/doc usr/share/locale usr/share/man usr/lib/*/gconv usr/lib/postgresql/*/lib/bitcode
        mkdir -p bin etc run tmp usr/local/bin
        chmod 1777 tmp run
        [ -e bin/busybox ] || ln -s /usr/bin/busybox bin/busybox
        for program in sh cat chown chmod date env hostname id mkdir sleep su touch; do
            [ -e "bin/$program" ] || ln -s busybox "bin/$program"
        done
        printf '%s\n' root:x:0:0::/:/bin/sh www-data:x:33:33::/:/bin/sh postgres:x:999:999::/:/bin/sh >etc/passwd
        printf '%s\n' root:x:0: www-data:x:33: postgres:x:999: >etc/group
        case $name in
            nginx)
                mkdir -p var/lib/nginx var/log/nginx var/www/html
                cp usr/share/nginx/html/index.html var/www/html/index.nginx-debian.html
                ln -s ../sites-available/default etc/nginx/sites-enabled/default
                printf '#!/bin/sh\nexec /usr/sbin/nginx -g "daemon off;"\n' >usr/local/bin/start
                ;;
            postgres)
                install -d -m 700 -o 999 -g 999 var/lib/postgresql/data
                cat >usr/local/bin/start <<'END'
#!/bin/sh
set -e
if [ "$(id -u)" = 0 ]; then
    chown -R postgres:postgres /var/lib/postgresql/data
    exec su postgres -c "$0"
fi
cd /usr/lib/postgresql/*/bin
[ -s /var/lib/postgresql/data/PG_VERSION ] || ./initdb --no-sync /var/lib/postgresql/data
exec ./postgres -D /var/lib/postgresql/data -k /tmp
END
                ;;
            python)
                ln -s /usr/bin/python3 usr/local/bin/python
                ln -s /bin/busybox usr/bin/env
                ;;
            app)
                install -d -o 999 -g 999 data
                install -d -m 555 -o 911 -g 911 config config/defaults
                echo 'colour = blue' >config/defaults/app.conf
                cat >usr/local/bin/start <<'END'
#!/bin/sh
set -e
echo "app:x:${PUID:-911}:${PGID:-911}::/:/bin/sh" >>/etc/passwd
chown -R "${PUID:-911}:${PGID:-911}" /config
exec su app -c 'id -u >/config/started-as; exec sleep infinity'
END
                ;;
        esac
        chmod -f 755 usr/local/bin/start || true
        tar -cf "/srv/real/$1-$name.tar" .
    )
done
