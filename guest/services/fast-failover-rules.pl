#!/usr/bin/perl
# Written by quorate. The decisions of the service fast-failover, which loads this file: which nodes
# are lost, and which of their pods may leave their Services. It does no I/O and reads no clock.
# Time is counted in rounds of probes, so a pause of this machine never looks like a lost node.
package FastFailover;
use strict;
use warnings;
use List::Util qw(all any max);
use POSIX qw(ceil);

# A kubelet renews its Lease after a quarter of the Lease's duration, plus up to 4 % of jitter.
my $renewal_share = 0.3;

# How many other endpoints of a Service are read, to find one that is ready.
my $max_peers = 3;

# The settings:
#   workers         a set of the nodes that have the role worker
#   round_seconds   the duration of a round
#   window_seconds  how long a node must neither respond nor renew its Lease
#   grace_seconds   after this time, Kubernetes itself has handled a lost node
#
# `watched` has the nodes that have responded within the grace period. Each of them has:
#   misses      the rounds since its last response
#   baseline    the Leases of all nodes after its first miss, and its `misses` at that time
#   is_settled  its present outage needs no further decision
sub create_state {
  my (%settings) = @_;
  return { %settings, watched => {} };
}

# $responses maps every node to whether it has responded in this round.
sub record_probes {
  my ($state, $responses) = @_;
  my $watched = $state->{watched};

  for my $name (keys %$responses) {
    if ($responses->{$name}) {
      $watched->{$name} = { misses => 0 };
    } elsif ($watched->{$name}) {
      my $seconds = ++$watched->{$name}{misses} * $state->{round_seconds};
      delete $watched->{$name} if $seconds > $state->{grace_seconds};
    }
  }
}

sub list_suspects {
  my ($state) = @_;
  my $watched = $state->{watched};

  return grep { $watched->{$_}{misses} > 0 && !$watched->{$_}{is_settled} } sort keys %$watched;
}

# If more than a third of the workers seem to have failed, the cause is more likely this machine,
# its network or the API. One of three equal zones is within the limit.
sub is_failure_widespread {
  my ($state, $is_healthy) = @_;
  my @workers = grep { $state->{workers}{$_} } keys %{ $state->{watched} };
  my $failed_count = grep { !$is_healthy->($_) } @workers;

  return $failed_count > ceil(@workers / 3);
}

sub has_window_passed {
  my ($state, $name) = @_;
  my ($misses, $baseline) = @{ $state->{watched}{$name} }{qw(misses baseline)};
  my $renewal_seconds = $baseline->{leases}{$name}{duration_seconds} * $renewal_share;
  my $window_seconds = max($state->{window_seconds}, $renewal_seconds);

  return ($misses - $baseline->{misses}) * $state->{round_seconds} >= $window_seconds;
}

# Whether `evaluate_leases` has something to decide in this round.
sub needs_leases {
  my ($state) = @_;
  my $watched = $state->{watched};
  return 0 if is_failure_widespread($state, sub { $watched->{ $_[0] }{misses} == 0 });

  return any { !$watched->{$_}{baseline} || has_window_passed($state, $_) } list_suspects($state);
}

sub has_renewed {
  my ($name, $before, $after) = @_;
  return 0 unless $before->{$name} && $after->{$name};

  return $before->{$name}{renew_time} ne $after->{$name}{renew_time};
}

# $leases maps nodes to the `renew_time` and `duration_seconds` of their Leases. Returns two sets:
# the lost nodes, and the live nodes, which respond and have renewed their Leases meanwhile. A lost
# node is returned in each round, until the caller settles it.
sub evaluate_leases {
  my ($state, $leases) = @_;
  my $watched = $state->{watched};
  my %lost;
  my %live = map { $_ => 1 } grep { $watched->{$_}{misses} == 0 } keys %$watched;

  for my $name (list_suspects($state)) {
    my $node = $watched->{$name};
    $node->{baseline} //= { leases => $leases, misses => $node->{misses} };
    my $before = $node->{baseline}{leases};

    # A renewal shows that only the probes fail. Until the node responds again, they prove nothing.
    if (!$leases->{$name} || has_renewed($name, $before, $leases)) {
      settle($state, $name);
      next;
    }

    my $is_live = sub { $watched->{ $_[0] }{misses} == 0 && has_renewed($_[0], $before, $leases) };
    next if !has_window_passed($state, $name) || is_failure_widespread($state, $is_live);

    $lost{$name} = 1;
    delete @live{ grep { !$is_live->($_) } keys %live };
  }

  return (\%lost, \%live);
}

sub settle {
  my ($state, @names) = @_;
  $state->{watched}{$_}{is_settled} = 1 for @names;
}

# An endpoint is a ready pod behind one port of a Service, in one IP family:
#   service  NAMESPACE/NAME
#   port     identifies the Service, the IP family and the port
#   pod      NAMESPACE/NAME
#   node     the node of the pod
#
# Returns the pods that `select_pods` needs: those on lost nodes, and some that could replace them.
sub list_relevant_pods {
  my ($endpoints, $lost, $live) = @_;
  my @affected = grep { $lost->{ $_->{node} } } @$endpoints;
  my %pods = map { $_->{pod} => 1 } @affected;
  my %missing_peers = map { $_->{port} => $max_peers } @affected;

  for my $endpoint (grep { $live->{ $_->{node} } } @$endpoints) {
    next unless $missing_peers{ $endpoint->{port} };
    $missing_peers{ $endpoint->{port} }--;
    $pods{ $endpoint->{pod} } = 1;
  }

  return sort keys %pods;
}

sub is_serving_on {
  my ($pod, $nodes) = @_;
  return $pod && $pod->{ready} && !$pod->{terminating} && $nodes->{ $pod->{node} };
}

# Returns the pods to mark as not ready.
#   $services  maps Services to their flags `headless` and `local` (a traffic policy is Local)
#   $pods      maps pods to their `node`, and their flags `ready`, `terminating`, `claim` (it has a
#              PersistentVolumeClaim) and `replicated` (a ReplicaSet or a DaemonSet controls it)
#
# EndpointSlices lag while kube-controller-manager fails over, so only the pods show what is ready.
sub select_pods {
  my ($services, $endpoints, $pods, $lost, $live) = @_;
  my (%keeps_endpoint, %endpoints_by_pod);

  for my $endpoint (@$endpoints) {
    my $pod = $pods->{ $endpoint->{pod} };
    $keeps_endpoint{ $endpoint->{port} } = 1 if is_serving_on($pod, $live);
    push @{ $endpoints_by_pod{ $endpoint->{pod} } }, $endpoint if is_serving_on($pod, $lost);
  }

  # With the policy Local, a pod may be the last endpoint for its node.
  my $can_be_spared = sub {
    my ($endpoint) = @_;
    my $service = $services->{ $endpoint->{service} };
    return 0 if !$service || $service->{local};

    return $keeps_endpoint{ $endpoint->{port} };
  };

  # Clients of a headless Service address single pods, so a pod that has no other Service stays.
  my $can_leave = sub {
    my @own = @{ $endpoints_by_pod{ $_[0] } };
    return 0 unless all { $can_be_spared->($_) } @own;

    return any { !$services->{ $_->{service} }{headless} } @own;
  };

  # The operator of a database may promote a standby when a pod is not ready.
  my @stateless = grep { $pods->{$_}{replicated} && !$pods->{$_}{claim} } keys %endpoints_by_pod;

  return sort grep { $can_leave->($_) } @stateless;
}

1;
