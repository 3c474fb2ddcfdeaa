#!/usr/bin/perl
# Sends the requests with which the service fast-failover handles a lost node, the write as a
# server-side dry run. It loads the service's installed scripts, which may be of an earlier release,
# and uses the service's credentials. Prints how many pods it has tried to write. If a request
# fails, it exits with 1 and prints kubectl's errors to standard error.
#
# Started by fast-failover-write.sh, with
#   $1  the path of the service's main script, without an extension
#   $2  the service's runtime directory
use strict;
use warnings;

my ($prefix, $service_directory) = @ARGV;
require "$prefix-$_.pl" for qw(api rules);

my $max_pods = 30;

# Every request of the service passes through this function.
my $run_kubectl = FastFailover::Api->can('run_kubectl') // die "the service has other scripts\n";
{
  no warnings qw(once redefine);
  *FastFailover::Api::run_kubectl = sub {
    my ($api, $command, @arguments) = @_;
    return $run_kubectl->($api, $command, @arguments, $command eq 'get' ? () : '--dry-run=server');
  };
}

# One pod of each Service. Policies often differ by namespace, so the namespaces take turns.
sub choose_pods {
  my ($endpoints) = @_;
  my (%has_pod, %counts, %turns);

  for my $endpoint (sort { $a->{pod} cmp $b->{pod} } @$endpoints) {
    next if $has_pod{ $endpoint->{service} }++;
    my ($namespace) = split m{/}, $endpoint->{pod};
    $turns{ $endpoint->{pod} } //= $counts{$namespace}++;
  }

  my @pods = sort { $turns{$a} <=> $turns{$b} || $a cmp $b } keys %turns;
  return splice @pods, 0, $max_pods;
}

# Every node counts as lost and as live, so only the pods that are always exempt are left out.
sub send_requests {
  my ($api) = @_;
  my ($services, $endpoints) = $api->list_services;
  my $pods = $api->get_pods(choose_pods($endpoints));
  my %nodes = map { $_->{node} => 1 } @$endpoints;
  my @selected = FastFailover::select_pods($services, $endpoints, $pods, \%nodes, \%nodes);

  print scalar @selected, "\n";
  $api->mark_not_ready(@selected);
}

sub read_errors {
  my ($directory) = @_;
  open my $file, '<', "$directory/errors" or return '';
  return join '', <$file>;
}

# The running service writes temporary files of the same names.
my $directory = "$service_directory/dry-run-$$";
my @shared_files = qw(kubeconfig bearer-token ca.crt cache);
mkdir $directory or die "cannot create $directory: $!\n";
symlink "../$_", "$directory/$_" for @shared_files;

my $has_succeeded = eval { send_requests(FastFailover::Api->new($directory)); 1 };
print STDERR read_errors($directory) || $@ unless $has_succeeded;

unlink map { "$directory/$_" } @shared_files, qw(errors pods.yaml);
rmdir $directory;
exit($has_succeeded ? 0 : 1);
