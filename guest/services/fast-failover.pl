#!/usr/bin/perl
# Written by quorate. Probes all nodes, and takes the pods of a lost node out of their Services
# before the node's grace period has passed. It runs on every control plane, and each of them acts
# alone. fast-failover-rules.pl has the decisions.
#
# While it works, the file $RUNTIME_DIRECTORY/ready exists. If it cannot use the API, it exits, and
# systemd starts it again with new credentials.
#
# Started by quorate-fast-failover.service, after fast-failover-login, with
#   NODES           NAME=ADDRESS of each node, separated by commas
#   WORKERS         the names of the workers, separated by commas
#   PORT            the port of the kubelets
#   ROUND_SECONDS   time for a response, and from one probe to the next
#   WINDOW_SECONDS  how long a lost node has neither responded nor renewed its Lease
#   GRACE_SECONDS   the node grace period
use strict;
use warnings;
use Errno qw(ECONNREFUSED EINPROGRESS);
use IO::Handle;
use Socket qw(:DEFAULT IPPROTO_TCP TCP_QUICKACK);

my $prefix = __FILE__ =~ s/\.pl\z//r;
require "$prefix-$_.pl" for qw(api rules);

my $api_test_seconds = 30;

# Half of the token's lifetime. The control planes restart at different times.
my $lifetime_seconds = 12 * 3600 + rand 3600;

sub require_variable { return $ENV{ $_[0] } // die "$_[0] is not set\n" }

my $directory = require_variable('RUNTIME_DIRECTORY');
my $round_seconds = require_variable('ROUND_SECONDS');
my $port = require_variable('PORT');
my %addresses = map { split /=/ } split /,/, require_variable('NODES');
my %targets = map { $_ => pack_sockaddr_in($port, inet_aton($addresses{$_})) } keys %addresses;

# A reset takes the place of the last packet of the handshake, so the kubelet sees no connection.
sub open_probe_socket {
  socket my $socket, PF_INET, SOCK_STREAM, 0 or die "cannot open a socket: $!\n";
  $socket->blocking(0);
  setsockopt $socket, IPPROTO_TCP, TCP_QUICKACK, 0;
  setsockopt $socket, SOL_SOCKET, SO_LINGER, pack 'ii', 1, 0;

  return $socket;
}

# The kernel responds even if the node is overloaded. It refuses while the kubelet restarts.
sub is_response { return $_[0] == 0 || $_[0] == ECONNREFUSED }

# Connects to all nodes at once, and takes a whole round. Returns whether each has responded.
sub probe_nodes {
  my (%responses, %pending);
  for my $name (keys %targets) {
    my $socket = open_probe_socket();
    my $error = connect($socket, $targets{$name}) ? 0 : 0 + $!;
    $responses{$name} = is_response($error);
    $pending{$name} = $socket if $error == EINPROGRESS;
  }

  my $seconds_left = $round_seconds;
  while ($seconds_left > 0) {
    my $completed = '';
    vec($completed, fileno $_, 1) = 1 for values %pending;
    (my $count, $seconds_left) = select undef, $completed, undef, $seconds_left;
    next if $count <= 0;

    for my $name (grep { vec $completed, fileno $pending{$_}, 1 } keys %pending) {
      my $error = unpack 'i', getsockopt delete $pending{$name}, SOL_SOCKET, SO_ERROR;
      $responses{$name} = is_response($error);
    }
  }

  return \%responses;
}

sub handle_suspects {
  my ($state, $api) = @_;
  my ($lost, $live) = FastFailover::evaluate_leases($state, $api->list_leases);
  my @lost_nodes = sort keys %$lost;
  return unless @lost_nodes;

  my ($services, $endpoints) = $api->list_services;
  my $pods = $api->get_pods(FastFailover::list_relevant_pods($endpoints, $lost, $live));
  my @selected = FastFailover::select_pods($services, $endpoints, $pods, $lost, $live);
  $api->mark_not_ready(@selected);

  FastFailover::settle($state, @lost_nodes);
  warn "lost: @lost_nodes; marked as not ready: ", (@selected ? "@selected" : 'no pod'), "\n";
}

sub report_ready {
  open my $file, '>', "$directory/ready" or die "cannot write $directory/ready: $!\n";
  close $file;
}

# fast-failover-login has logged why.
exit 1 unless -e "$directory/kubeconfig";

my $api = FastFailover::Api->new($directory);
my $state = FastFailover::create_state(
  workers => { map { $_ => 1 } split /,/, require_variable('WORKERS') },
  round_seconds => $round_seconds,
  window_seconds => require_variable('WINDOW_SECONDS'),
  grace_seconds => require_variable('GRACE_SECONDS'),
);

$api->list_leases;
report_ready();

my $idle_seconds = 0;
while (1) {
  FastFailover::record_probes($state, probe_nodes());

  if (FastFailover::needs_leases($state)) {
    # After an error, the next round starts again with the Leases.
    eval { handle_suspects($state, $api); 1 } or warn $@;
  }

  # A restart would forget the suspects.
  next if FastFailover::list_suspects($state);
  exit 0 if time - $^T > $lifetime_seconds;

  $idle_seconds += $round_seconds;
  next if $idle_seconds < $api_test_seconds;

  $api->list_leases;
  $idle_seconds = 0;
}
