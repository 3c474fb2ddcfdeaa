#!/bin/sh
# Replaces the user's load balancer on this machine with quorate's. Runs as a separate systemd unit
# (guest/install/run-unit.sh), so that a lost connection does not stop it halfway. Every command can
# be repeated.
#   verb       proxy      a standby gets the new proxy; the user's keepalived continues
#              withdraw   a standby stops the user's keepalived. `force` does so even if it holds an
#                         address
#              switch     the only machine with keepalived gets the new proxy and the new
#                         keepalived, and keeps its addresses
#              join       a standby starts the new keepalived, after it has received an advert of
#                         the holder
#              take-back  a standby runs the user's proxy and keepalived again
#   folder     has the new files in proxy/, keepalived/ and records/, each below its own path. The
#              user's files wait in previous/
#   proxy      haproxy or nginx
#   addresses  the virtual IPs, separated by spaces
#   port       API port at the first virtual IP
#   interface  network interface of the virtual IPs
#   alive      URL that the new proxy serves itself
#   socket     haproxy admin socket
# If the user's services run again after a failure, the last line is `taken back`.
: "${verb:?}" "${folder:?}" "${proxy:?}" "${addresses:?}" "${port:?}" "${interface:?}" \
  "${alive:?}" "${socket:?}" "${force?}"
set -u

previous=$folder/previous

# within SECONDS COMMAND...: retries the command until it succeeds or the time is up.
within() {
  deadline=$(($(date +%s) + $1))
  shift
  until "$@"; do
    [ "$(date +%s)" -le $deadline ] || return 1
    sleep 0.1
  done
}

has_address() { ip -o -4 address show to "$1" | grep -qv '^[0-9]*: lo '; }

list_held_addresses() {
  for address in $addresses; do ! has_address "$address" || echo "$address"; done
}

log() { journalctl --quiet --no-pager --output=cat --lines=6 --unit="$1" | cut -c1-200; }

# find_vrrp_sender VERSIONS SECONDS: prints the first other machine that advertises one of the
# addresses, by unicast or multicast.
find_vrrp_sender() {
  # shellcheck disable=SC2016,SC2086 # Perl, and a list
  perl -MSocket -e '
    my ($versions, $seconds, $own, $index, @addresses) = @ARGV;
    socket(my $socket, PF_INET, SOCK_RAW, 112) or die "cannot listen for VRRP: $!\n";
    setsockopt($socket, 0, 35, inet_aton("224.0.0.18") . INADDR_ANY . pack("i", $index)); # IP_ADD_MEMBERSHIP
    $SIG{ALRM} = sub { exit };
    alarm $seconds;
    while (recv($socket, my $packet, 2000, 0)) {
      my $source = inet_ntoa(substr $packet, 12, 4);
      my ($type, undef, $priority, $count, undef, $list) = unpack "C4 N a*", substr $packet, 4 * (ord($packet) & 15);
      my %listed = map { inet_ntoa($_) => 1 } grep { length == 4 } unpack "(a4)$count", $list;
      next if index($own, " $source/") >= 0 || $priority == 0 || index($versions, $type >> 4) < 0 || !grep { $listed{$_} } @addresses;
      print $source;
      exit;
    }' "$1" "$2" "$(ip -o -4 address)" "$(cat "/sys/class/net/$interface/ifindex")" $addresses
}

list_files() { (cd "$folder/$1" && find . -type f | cut -c2-); }

copy() {
  mkdir -p "${2%/*}" && cp -pL "$1" "$2.quorate-new" && sync -d "$2.quorate-new" &&
    mv -f "$2.quorate-new" "$2"
}

# Keeps the user's version of each file once: after an interruption, the file may be the new one.
install_files() {
  for path in $(list_files "$1"); do
    if [ ! -e "$previous$path" ] && [ ! -e "$previous$path.absent" ]; then
      if [ -e "$path" ]; then
        copy "$path" "$previous$path"
      else
        install -D /dev/null "$previous$path.absent"
      fi || return
    fi
    copy "$folder/$1$path" "$path" || return
  done
}

restore_files() {
  for path in $(list_files "$1"); do
    if [ -e "$previous$path" ]; then
      copy "$previous$path" "$path" || return
    elif [ -e "$previous$path.absent" ]; then
      rm -f "$path"
    fi
  done
}

# The user may run nginx where quorate will run haproxy, or the reverse. A proxy that does not
# listen on the API port serves something else.
[ -s "$folder/owners-proxy" ] ||
  {
    ss -Hltnp "sport = :$port" | grep -om1 -e haproxy -e nginx || echo "$proxy"
  } | head -n 1 > "$folder/owners-proxy"
previous_proxy=$(cat "$folder/owners-proxy")

is_alive() { curl -sf --noproxy '*' -o /dev/null --max-time 1 "$alive"; }
# Any status shows that TLS works. The user's API servers may refuse anonymous requests.
reaches_api() {
  [ "$proxy" = nginx ] ||
    echo 'show stat' | socat -t 2 - "UNIX-CONNECT:$socket" | grep -q 'L7OK\|L7STS'
}

api_responds() {
  curl -sk --noproxy '*' -o /dev/null --max-time 2 "https://${addresses%% *}:$port/livez"
}

is_master() {
  for address in $addresses; do
    grep -qsx MASTER "/run/keepalived-state-api-$address" && has_address "$address" || return
  done
}

# Sets `reason` if it fails. Both proxies use the same port, so the old one must stop first.
start_proxy() {
  reason='systemd does not accept the new units'
  systemctl daemon-reload && systemctl start quorate-network.service || return
  reason="$proxy does not start with the new configuration"
  [ "$previous_proxy" = "$proxy" ] || systemctl disable --now --quiet "$previous_proxy.service" ||
    return
  systemctl restart "$proxy.service" && within 10 is_alive || return
  reason="$proxy reaches no API server"
  within 15 reaches_api
}

restore_proxy() {
  systemctl stop "$proxy.service" 2>/dev/null
  systemctl stop quorate-api.socket quorate-api-held.service 2>/dev/null
  [ "$previous_proxy" = "$proxy" ] || systemctl disable --quiet "$proxy.service"
  restore_files proxy && systemctl daemon-reload || return
  systemctl reset-failed "$previous_proxy.service" 2>/dev/null
  systemctl enable --now --quiet "$previous_proxy.service"
}

start_keepalived() {
  systemctl reset-failed keepalived.service 2>/dev/null
  systemctl enable --now --quiet keepalived.service
}

# The records say that this machine is done, so they come last.
finish() {
  systemctl enable --quiet "$proxy.service" || return
  for path in $(list_files records | grep -v keepalived.conf) \
    $(list_files records | grep keepalived.conf); do
    copy "$folder/records$path" "$path" || return
  done
  rm -rf "$folder"
}

# keepalived removes its addresses when it stops and when it starts, and takes them only after three
# missed adverts. Meanwhile they stay on the loopback interface, for which Linux also answers ARP
# requests. They expire there if this script is killed.
add_to_loopback() {
  for address in $held_addresses; do
    ip address replace "$address/32" dev lo scope host valid_lft 180 preferred_lft 180 || return
  done
}

remove_from_loopback() {
  for address in $held_addresses; do ip address del "$address/32" dev lo 2>/dev/null; done
}

has_held_addresses() { for address in $held_addresses; do has_address "$address" || return; done; }

switch() {
  held_addresses=$(list_held_addresses)
  trap remove_from_loopback EXIT
  add_to_loopback || return

  : > "$folder/other"
  { find_vrrp_sender 23 3 > "$folder/other"; [ ! -s "$folder/other" ] || remove_from_loopback; } &
  systemctl stop keepalived.service

  # For hosts that answer ARP requests only for addresses of the same interface (arp_ignore).
  [ -s "$folder/other" ] || for address in $held_addresses; do
    ip address replace "$address/32" dev "$interface"
  done

  wait

  if [ -s "$folder/other" ]; then
    echo "$(cat "$folder/other") also runs VRRP for the virtual IP, but is not a balancer in the cluster file"
    for address in $held_addresses; do
      ip address del "$address/32" dev "$interface" 2>/dev/null
    done
    start_keepalived && echo 'taken back'
    return 1
  fi

  unit=$proxy reason='the new files cannot be written'
  if install_files proxy && install_files keepalived && start_proxy; then
    unit=keepalived reason='keepalived does not take the virtual IP with the new configuration'
    rm -f /run/keepalived-state-*
    if start_keepalived && within 20 is_master; then
      unit=$proxy reason='the API does not answer at the virtual IP'
      within 10 api_responds && { finish; return; }
    fi
  fi

  log "$unit.service"
  echo "$reason"
  systemctl stop keepalived.service
  for address in $held_addresses; do ip address del "$address/32" dev "$interface" 2>/dev/null; done
  restore_files keepalived && restore_proxy && start_keepalived && within 60 has_held_addresses &&
    echo 'taken back'
  return 1
}

case $verb in
  proxy)
    reason='the new files cannot be written'
    install_files proxy && start_proxy && exit
    log "$proxy.service"
    echo "$reason"
    restore_proxy && echo 'taken back'
    exit 1
    ;;
  withdraw)
    [ -n "$force" ] || [ -z "$(list_held_addresses)" ] || {
      echo 'the virtual IP has moved to this machine meanwhile'
      exit 1
    }
    # Also at the next boot, it must not run beside the other version of VRRP.
    systemctl disable --now --quiet keepalived.service
    ;;
  switch) switch ;;
  join)
    [ -n "$(find_vrrp_sender 3 10)" ] || {
      echo 'no advert of the holder arrives: allow IP protocol 112 (VRRP) between the balancers'
      exit 1
    }
    install_files keepalived && systemctl daemon-reload && start_keepalived &&
      within 15 grep -qsx 'BACKUP\|MASTER' "/run/keepalived-state-api-${addresses%% *}" && {
        finish
        exit
      }
    log keepalived.service
    echo 'keepalived does not become a standby with the new configuration'
    systemctl disable --now --quiet keepalived.service
    exit 1
    ;;
  take-back)
    [ ! -d "$previous" ] || restore_proxy || exit 1
    start_keepalived
    ;;
esac
