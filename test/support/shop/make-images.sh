#!/bin/sh
# Assembles the images nginx and postgres from Debian's packages. Each contains only its programs, their libraries and busybox,
# because every worker of every test pulls and unpacks it. Needs root, mmdebstrap and umoci.
#   $1   an empty folder. It receives the OCI archives nginx.tar and postgres.tar
set -eu
. "$(dirname "$0")/../image-functions.sh"
cd "$1"
unpack nginx,libnginx-mod-http-js,postgresql-15

# Like the public image: it serves /usr/share/nginx/html on port 80, and finishes its requests when it is stopped.
begin nginx nginx
copy nginx /usr/sbin/nginx /usr/lib/nginx/modules/ngx_http_js_module.so
mkdir -p nginx/etc/nginx nginx/var/lib/nginx nginx/usr/share/nginx/html
echo '<h1>Welcome to nginx!</h1>' >nginx/usr/share/nginx/html/index.html
cat >nginx/etc/nginx/nginx.conf <<'CONF'
user nginx;
error_log stderr;
events {}
http {
  access_log off;
  server {
    listen 80;
    root /usr/share/nginx/html;
  }
}
CONF
finish nginx --config.cmd nginx --config.cmd -g --config.cmd 'daemon off;' --config.stopsignal SIGQUIT

begin postgres postgres
programs=/usr/lib/postgresql/15
copy postgres $programs/bin/postgres $programs/bin/initdb $programs/bin/psql $programs/bin/pg_isready \
  $programs/lib/plpgsql.so $programs/lib/dict_snowball.so /usr/share/postgresql/15 /usr/share/zoneinfo/Etc/UTC
rm -rf postgres/usr/share/postgresql/15/man
mkdir -m 1777 -p postgres/var/run/postgresql
finish postgres --config.user 999:999 --config.cmd postgres --config.stopsignal SIGINT

rm -rf debian
