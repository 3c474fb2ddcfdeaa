#!/usr/bin/perl
# Written by quorate. Finds out whether this load balancer is cut off, so that it must not have the virtual IP. That is the case if
#   - no API server accepts its connections, while another load balancer reaches one, or
#   - no other machine answers at all, and no API server on this machine is ready. A machine that only receives nothing would go on announcing
#     the address.
# Only connections are tested, which the kernel accepts however slow a server is. If all servers are down, no load balancer does better. So in both
# cases the address stays where it is.
#
# While it is cut off, the file $RUNTIME_DIRECTORY/cut-off has the reason, and proxy-health-check fails.
#
# Started by quorate-reach-watch.service, which sets
#   ADDRESS    address of this machine
#   SERVERS    addresses of the API servers, separated by commas
#   API_PORT   their port. The firewall of every machine lets it through, so machines without a server reject the connection
#   PEERS      addresses of the other load balancers
#   PEER_PORT  a load balancer listens on this port while it reaches an API server
#   MACHINES   addresses of all machines
#   TIMEOUT    seconds to wait for answers, and from one round to the next
use strict;
use warnings;
use Errno qw(ECONNREFUSED EINPROGRESS);
use IO::Socket::INET;
use Socket qw(IPPROTO_TCP TCP_QUICKACK SO_LINGER);

my ($address, $api_port, $peer_port, $timeout, $folder) =
  map { $ENV{$_} // die "$_ is not set\n" } qw(ADDRESS API_PORT PEER_PORT TIMEOUT RUNTIME_DIRECTORY);
sub targets { my ($list, $port) = @_; return map { "$_:$port" } split /,/, $ENV{$list} // die "$list is not set\n" }

my $own_server = "$address:$api_port";
my @servers = targets('SERVERS', $api_port);
my @peers = targets('PEERS', $peer_port);
my @witnesses = grep { defined && $_ ne $own_server } (targets('MACHINES', $api_port))[0 .. 49];
# Another load balancer notices within two rounds that all servers are down. The first round asks nobody, so it counts for nothing.
my $rounds_until_cut_off = 4;

# Connects to all targets at once, and takes the whole timeout. Returns `accepts` or `rejects` for each that has answered.
sub knock {
  my (%answers, %waiting);
  for my $target (keys %{ { map { $_ => 1 } @_ } }) {
    my ($host, $port) = split /:/, $target;
    socket(my $socket, PF_INET, SOCK_STREAM, 0) or die "socket: $!\n";
    $socket->blocking(0);
    # A reset takes the place of the last packet of the handshake, so the server never sees the connection.
    setsockopt $socket, IPPROTO_TCP, TCP_QUICKACK, 0;
    setsockopt $socket, SOL_SOCKET, SO_LINGER, pack 'ii', 1, 0;
    $waiting{$target} = $socket if connect($socket, pack_sockaddr_in($port, inet_aton($host))) || $! == EINPROGRESS;
  }
  my $left = $timeout;
  while ($left > 0) {
    my $done = '';
    vec($done, fileno $_, 1) = 1 for values %waiting;
    (my $count, $left) = select undef, $done, undef, $left;
    for my $target ($count > 0 ? grep { vec $done, fileno $waiting{$_}, 1 } keys %waiting : ()) {
      my $error = unpack 'i', getsockopt delete $waiting{$target}, SOL_SOCKET, SO_ERROR;
      $answers{$target} = $error ? 'rejects' : 'accepts' if $error == 0 || $error == ECONNREFUSED;
    }
  }
  return %answers;
}

my ($listener, $listen_error) = (undef, '');

sub offer_to_peers {
  return undef $listener unless $_[0];
  $listener //= IO::Socket::INET->new(LocalAddr => $address, LocalPort => $peer_port, Listen => 128, ReuseAddr => 1, Blocking => 0);
  warn "cannot listen on port $peer_port: $!\n" if !$listener && $listen_error ne "$!";
  $listen_error = $listener ? '' : "$!";
  1 while $listener && $listener->accept;
}

# Like a probe of the kubelet, this sends no secret and does not verify the certificate. The check etcd waits two seconds, and
# etcd-readiness tells the same sooner.
sub is_own_server_ready { return 0 == system qw(curl -q -fsk --noproxy * -m 5 -o /dev/null), "https://$own_server/readyz?exclude=etcd" }

my $published = '';

sub publish {
  my ($reason) = @_;
  return if $reason eq $published;
  warn $reason ? "cut off: $reason\n" : "no longer cut off\n";
  $published = $reason;
  return unlink "$folder/cut-off" unless $reason;
  open my $file, '>', "$folder/cut-off" or die "$folder/cut-off: $!\n";
  print $file "$reason\n";
  close $file or die "$folder/cut-off: $!\n";
}

my ($in_doubt, $bad_rounds) = (0, 0);
while (1) {
  my %answers = knock(@servers, $in_doubt ? (@peers, @witnesses) : ());
  my @reached = grep { ($answers{$_} // '') eq 'accepts' } @servers;
  my ($better) = @reached ? () : map { /(.*):/ } grep { ($answers{$_} // '') eq 'accepts' } @peers;
  my $is_alone = !grep { $_ ne $own_server } keys %answers;
  offer_to_peers(scalar @reached);
  # If the only API server runs here, no other load balancer can do better.
  my $had_doubts = $in_doubt;
  $in_doubt = !@reached || ($is_alone && @servers > 1);
  $bad_rounds = $in_doubt && ($better || $is_alone || !$had_doubts) ? $bad_rounds + 1 : 0;
  publish(
      $bad_rounds < $rounds_until_cut_off ? ''
    : $better ? "it reaches no API server, but $better does"
    : @reached && is_own_server_ready() ? ''
    : 'no other machine answers it'
  );
}
