#!/usr/bin/perl
# Runs the decisions of fast failover on situations, which are a JSON array on standard input.
#   $1  the path of fast-failover-rules.pl
#   $2  `nodes` or `pods`
use strict;
use warnings;
use JSON::PP;

my ($rules_path, $subject) = @ARGV;
require $rules_path;

# Like the service's loop. A round without `leases` stands for a failed request.
sub find_lost_nodes {
  my ($situation) = @_;
  my $state = FastFailover::create_state(%{ $situation->{settings} });
  my @verdicts;

  while (my ($index, $round) = each @{ $situation->{rounds} }) {
    FastFailover::record_probes($state, $round->{responses});
    next unless FastFailover::needs_leases($state) && $round->{leases};

    my ($lost, $live) = FastFailover::evaluate_leases($state, $round->{leases});
    FastFailover::settle($state, keys %$lost);
    push @verdicts, { round => $index, lost => [sort keys %$lost], live => [sort keys %$live] }
      if %$lost;
  }

  return \@verdicts;
}

# Like the service, it knows only the pods that it has asked for.
sub select_pods {
  my ($services, $endpoints, $all_pods, $lost, $live) =
    @{ $_[0] }{qw(services endpoints pods lost live)};
  my @names = grep { $all_pods->{$_} } FastFailover::list_relevant_pods($endpoints, $lost, $live);
  my %pods = map { $_ => $all_pods->{$_} } @names;

  return [FastFailover::select_pods($services, $endpoints, \%pods, $lost, $live)];
}

my $decide = $subject eq 'nodes' ? \&find_lost_nodes : \&select_pods;
my $situations = decode_json(do { local $/; <STDIN> });
print encode_json([map { $decide->($_) } @$situations]);
