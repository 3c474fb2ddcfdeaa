#!/bin/sh
# Prints the state of a load balancer, one fact per line with its name first, then the statistics of haproxy. Run over SSH.
#   proxy, keepalived  the systemd service of each, or the name of its process if it is no service
#   config             configuration file of the proxy
#   socket             stats socket of haproxy, or empty
: "${proxy:?}" "${keepalived:?}" "${config?}" "${socket?}"
exec 2>/dev/null
state_of() {
  case $1 in
    *.service) systemctl is-active "$1" ;;
    *) if grep -qsx "$1" /proc/[0-9]*/comm; then echo active; else echo inactive; fi ;;
  esac
}
echo "unit $(state_of "$proxy")"
echo "keepalived $(state_of "$keepalived")"
echo "ip $(ip -j -4 addr show)"
# The state of an instance that was removed from the configuration stays FAULT.
sed -n 's/^vrrp_instance \([^ ]*\) .*/\1/p' /etc/keepalived/keepalived.conf | while read -r instance; do
  read -r state < "/run/keepalived-state-$instance" && [ "$state" = FAULT ] && echo "fault $instance"
done
[ -r /run/keepalived-check ] && read -r checked < /run/keepalived-check && echo "checked $(($(date +%s) - checked))"
echo "config $(sha256sum < "$config")"
echo stat
[ -S "$socket" ] || exit 0
if command -v socat > /dev/null; then
  echo 'show stat' | socat -t 2 - "UNIX-CONNECT:$socket"
else
  perl -MIO::Socket::UNIX -e 'alarm 2; $s = IO::Socket::UNIX->new(shift) or exit; print $s "show stat\n"; print <$s>' "$socket"
fi
exit 0
