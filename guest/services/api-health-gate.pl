#!/usr/bin/perl
# Written by quorate. Health gate of an API server: while the etcd member on this machine does not respond, connections to the API server are
# rejected, so that load balancers use another one within the same connection attempt. Without it, a stacked API server accepts requests that it
# cannot process until its own /readyz has failed twice. Other addresses of this machine are never rejected: a load balancer can have the same
# port on a virtual IP, and loopback is for diagnosis.
#
# A member that is only slow is no reason to reject connections unless other API servers do better. If all are slow, all keep accepting.
#
# Started by quorate-api-gate.service, which sets
#   API_ADDRESS       address of the API server
#   API_PORT          port of the API server
#   ETCD_HEALTH_PORT  port on loopback where etcd serves /livez without a certificate. Unlike /readyz, it does not need a leader: during an
#                     election, no other API server would be better
#   ETCD_CLIENT_PORT  port on loopback where the API server reaches etcd
#   ETCD_PEER_PORT    port of the other members. Each has an API server beside it
#   PROBE_INTERVAL    seconds between two probes
#   PROBE_TIMEOUT     seconds without a response until connections are rejected
#   BUSY_TIMEOUT      the same while etcd waits for a processor or for its disk: slow, but not stuck
#   COUNT_INTERVAL    optional: seconds between two counts of etcd's clients
use strict;
use warnings;
use IO::Socket::INET;
use List::Util qw(min);

my ($api_address, $api_port, $etcd_port, $client_port, $peer_port, $interval, $timeout, $busy_timeout) =
  map { $ENV{$_} // die "$_ is not set\n" } qw(API_ADDRESS API_PORT ETCD_HEALTH_PORT ETCD_CLIENT_PORT ETCD_PEER_PORT PROBE_INTERVAL PROBE_TIMEOUT BUSY_TIMEOUT);

# The kernel ends a rejection by itself after this time, even if this program has died. Renewed every second.
my $longest_rejection = '3s';
my $count_interval = $ENV{COUNT_INTERVAL} // 10;
my $table = 'inet quorate_api_gate';
my ($etcd, $probe_sent, $response, $waited, $rejected_at) = (undef, 0, '', 0, 0);
my ($others_asked_at, $others_ready) = (0, 0);
$SIG{PIPE} = 'IGNORE';

# Writes the whole table each time, because another program may have removed it, as `nft flush ruleset` does.
# The set has `typeof`: nft 1.0.6, which kube-proxy runs, crashes on a set that nft 1.1.3 wrote with `type` (kubernetes/kubernetes#136786).
sub set_rejected_ports {
  open my $nft, '|-', 'nft', '-f', '-' or return warn "nft: $!\n";
  print $nft <<"END";
table $table
delete table $table
table $table {
  set rejected_ports {
    typeof tcp dport
    flags timeout
    $_[0]
  }
  chain input {
    type filter hook input priority filter - 5; policy accept;
    ip daddr $api_address tcp dport \@rejected_ports tcp flags & (fin | syn | rst | ack) == syn reject with tcp reset
  }
}
END
  close $nft or warn "nft ended with status $?\n";
}

sub reject_connections {
  return if $rejected_at == time;
  warn "rejecting connections to the API server: $_[0]\n" unless $rejected_at;
  set_rejected_ports("elements = { $api_port timeout $longest_rejection }");
  $rejected_at = time;
}

sub accept_connections {
  return unless $rejected_at;
  warn "accepting connections again: $_[0]\n";
  set_rejected_ports('');
  $rejected_at = 0;
}

# Empty for a file that no longer exists.
sub first_line { open(my $file, '<', $_[0]) or return ''; return <$file> // '' }

# Does a thread of etcd run, or wait for a processor or the disk? (proc(5): states R and D in /proc/PID/task/TID/stat)
sub is_busy {
  for my $process (grep { first_line("$_/comm") eq "etcd\n" } glob '/proc/[0-9]*') {
    return 1 if grep { first_line($_) =~ /\) [RD] / } glob "$process/task/*/stat";
  }
  return 0;
}

sub is_readable_within {
  vec(my $readable = '', fileno $etcd, 1) = 1;
  return select($readable, undef, undef, $_[0]);
}

# Do two other API servers pass /readyz, the fewest that have a quorum without this member? One that rejects connections does not, so slow
# members never close all gates. The connections of etcd show which machines belong to the cluster now.
sub are_others_ready {
  return $others_ready if $others_asked_at == time;
  my %peers = map { /([\d.]+):$peer_port\s*$/ ? ($1 => 1) : () } `ss -Htn state established dport = :$peer_port`;
  delete $peers{$api_address};
  my @requests = map { ('-o', '/dev/null', "https://$_:$api_port/readyz") } keys %peers;
  $others_ready = 0;
  # Like a probe of the kubelet, this sends no secret and does not verify the certificate.
  if (@requests && open my $curl, '-|', qw(curl -q -sk --no-progress-meter --noproxy * --parallel -m 1 -w %{http_code}\n), @requests) {
    $others_ready = 2 <= grep { $_ eq "200\n" } <$curl>;
  }
  $others_asked_at = time;
  return $others_ready;
}

# Waits for something to read from etcd. False if connections are to be rejected instead.
sub await_answer {
  until (is_readable_within($timeout)) {
    $waited += $timeout;
    # Checked twice, because a thread that is about to respond may sleep for a moment.
    return 0 unless is_busy() || is_readable_within($interval / 4) || is_busy();
    next if $waited < $busy_timeout;
    if (!are_others_ready()) {
      accept_connections('etcd is slow, but the other API servers are not ready either');
    } elsif (!is_readable_within(0)) {
      return 0;
    }
  }
  $waited = 0;
  return 1;
}

# Probes /livez over one connection. Returns what is wrong with etcd, or an empty string.
sub probe {
  # Twice, since etcd may have closed the idle connection.
  ATTEMPT: for (1 .. 2) {
    $etcd //= IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $etcd_port, Timeout => $timeout) // return 'refuses connections';
    # After a timeout, the old request is still open. etcd responds to it when it recovers.
    $probe_sent ||= syswrite $etcd, "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n";
    while (1) {
      await_answer() or return "did not answer for $waited s";
      if (!sysread $etcd, $response, 4096, length $response) {
        ($etcd, $probe_sent, $response) = (undef, 0, '');
        next ATTEMPT;
      }
      my ($head, $body) = split /\r\n\r\n/, $response, 2;
      next unless defined $body && $head =~ /^HTTP\/1\.1 (\d+)/;
      my $status = $1;
      next if $head =~ /^Content-Length: (\d+)/mi && length $body < $1;
      ($probe_sent, $response) = (0, '');
      return $status == 200 ? '' : "answers with status $status";
    }
  }
  return 'closes connections';
}

# After SIGTERM, etcd closes its port for clients at once, but passes /livez until its watches have ended, which takes seconds. A connection
# to that port would be logged. Binding it fails only while etcd listens, and does not hinder an etcd that starts (socket(7), SO_REUSEADDR).
my $has_listened = 0;
sub is_stopping {
  socket(my $trial, PF_INET, SOCK_STREAM, 0) or return 0;
  setsockopt $trial, SOL_SOCKET, SO_REUSEADDR, 1;
  return $has_listened if bind $trial, sockaddr_in($client_port, INADDR_LOOPBACK);
  $has_listened = 1;
  return 0;
}

# An API server has many connections to etcd, and each comes back after its own pause, so /readyz can pass while requests still hang. The
# pauses grow with the outage (gRPC's connection backoff), which limits how long the missing ones are awaited. An API server that has started
# meanwhile is not awaited: it may need fewer connections than the previous one, and must connect to its own address to become ready.
my ($counted_at, $failed_at, $awaited_until, @counts) = (0, 0, 0, 0, 0);
my %counted_listeners;
sub listeners { return `ss -Htlne sport = :$api_port` =~ /\bino:(\d+)/g }
sub count_clients { return scalar(my @lines = `ss -Htn state established dst 127.0.0.1:$client_port`) }
sub lacks_clients {
  $awaited_until = time + 2 + min(60, 0.75 * (time - $failed_at)) if $failed_at;
  $failed_at = 0;
  $awaited_until = 0 if time < $awaited_until && grep { !$counted_listeners{$_} } listeners();
  # The lower of two counts, because other clients come and go.
  return 1 if time < $awaited_until && count_clients() < min(@counts) && are_others_ready();
  $awaited_until = 0;
  return 0 if time < $counted_at + $count_interval;
  ($counted_at, @counts) = (time, $counts[1], count_clients());
  %counted_listeners = map { $_ => 1 } listeners();
  return 0;
}

set_rejected_ports('');
while (1) {
  my $problem = probe() || (is_stopping() && 'accepts no clients');
  if ($problem) { $failed_at ||= time } elsif (lacks_clients()) { $problem = 'has not got its clients back' }
  $problem ? reject_connections("etcd $problem") : accept_connections('etcd answers');
  select undef, undef, undef, $interval;
}
