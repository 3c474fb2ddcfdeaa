#!/bin/bash
# Runs haproxy and keepalived on two hosts in network namespaces, injects a fault into the holder of the virtual IP, and prints the outage
# of a client in milliseconds, or `none` if it does not end. Started by bench/consequences/keepalived.ts in a temporary root file system, with
# namespaces for mounts, network and processes, and with /lb-1.conf and /lb-2.conf.
#   $1  proxy-stop, proxy-freeze or holder-power; empty for no fault
#   $2  seconds after which an outage counts as permanent
set -eu
fault=$1 patience=$2
mount -t tmpfs tmpfs /run
ip link set host0 up
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=api -keyout /key.pem -out /crt.pem 2>/dev/null
cat /key.pem /crt.pem > /api.pem
cat > /haproxy.cfg <<'END'
global
  maxconn 500
  nbthread 1
defaults
  mode http
  timeout client 5s
frontend api
  bind :6443 ssl crt /api.pem
  bind :8080
  http-request return status 200
END

for n in 1 2; do
  unshare --net --mount --pid --fork --mount-proc sh -c "
    mount -t tmpfs tmpfs /run
    until ip link set host0 up 2>/dev/null; do sleep 0.1; done
    ip link set lo up && ip address add 10.99.0.1$n/24 dev host0
    haproxy -f /haproxy.cfg -db &
    sleep 1
    keepalived -n -l -f /lb-$n.conf" > "/lb-$n.log" 2>&1 &
  host[n]=$!
  until [ "$(readlink "/proc/$!/ns/net")" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
  ip link add "lb-$n" master host0 up type veth peer name host0 netns $!
  # lb-1 holds the address also without preemption.
  [ $n = 2 ] || until nsenter -t $! -n ip -o address | grep -q 10.99.0.10/; do sleep 0.3; done
done
sleep "6.$((RANDOM % 10))"
for pid in $(pgrep -x haproxy); do [ "$(readlink "/proc/$pid/ns/net")" != "$(readlink "/proc/${host[1]}/ns/net")" ] || proxy=$pid; done

# shellcheck disable=SC2016 # Perl
client='
  sub ask {
    my $socket = IO::Socket::INET->new(PeerAddr => "10.99.0.10:8080", Timeout => 0.1) or return 0;
    print $socket "GET / HTTP/1.0\r\n\r\n";
    vec(my $wanted = "", fileno $socket, 1) = 1;
    return select($wanted, undef, undef, 0.1) && <$socket> =~ / 200 /;
  }
  my $end = time + shift;
  until (ask()) { exit 1 if time > $end; select undef, undef, undef, 0.05 }'
answers() { perl -MIO::Socket::INET -e "$client" "$1"; }

[ -z "$fault" ] || answers 5 || { echo 'the virtual IP does not answer before the fault' >&2; tail /lb-?.log >&2; exit 1; }
case $fault in
  proxy-stop) kill -KILL "$proxy" ;;
  proxy-freeze) kill -STOP "$proxy" ;;
  holder-power) ip link set lb-1 nomaster ;;
esac
began=${EPOCHREALTIME/./}
if answers "$patience"; then echo $(((${EPOCHREALTIME/./} - began) / 1000)); else echo none; fi
