#!/usr/bin/perl
# Written by quorate. The API requests of the service fast-failover, which loads this file. kubectl
# sends them, and prints the necessary fields as words. Every function dies if its request fails.
# fast-failover-rules.pl describes the results.
package FastFailover::Api;
use strict;
use warnings;
use POSIX qw(_exit strftime);

my $lease_template = <<'END';
{{range .items}}{{if and .spec.renewTime .spec.leaseDurationSeconds -}}
{{.metadata.name}} {{.spec.renewTime}} {{.spec.leaseDurationSeconds}}
{{end}}{{end}}
END

# The API server does not validate the name in a targetRef, so it is escaped.
my $service_template = <<'END';
{{range $item := .items}}{{if eq .kind "Service" -}}
service {{.metadata.namespace}}/{{.metadata.name}}
  {{- if eq (print .spec.clusterIP) "None"}} headless{{end}}
  {{- if eq "Local" (print .spec.externalTrafficPolicy) (print .spec.internalTrafficPolicy)}} local{{end}}
{{else if .metadata.labels}}{{with $service := index .metadata.labels "kubernetes.io/service-name"}}
  {{- range $item.endpoints}}{{if and .conditions.ready .nodeName .targetRef.name -}}
endpoint {{$item.metadata.namespace}} {{$service}} {{$item.addressType}} {{.nodeName}} {{urlquery .targetRef.name}}
  {{- range $item.ports}} {{.protocol}}:{{or .name ""}}{{else}} none{{end}}
{{end}}{{end}}{{end}}{{end}}{{end}}
END

my $pod_template = <<'END';
{{define "pod"}}{{if .spec.nodeName -}}
{{.metadata.namespace}}/{{.metadata.name}} {{.spec.nodeName}}
  {{- range .status.conditions}}{{if eq (print .type "=" .status) "Ready=True"}} ready{{end}}{{end}}
  {{- if .metadata.deletionTimestamp}} terminating{{end}}
  {{- range .spec.volumes}}{{if or .persistentVolumeClaim .ephemeral}} claim{{end}}{{end}}
  {{- range .metadata.ownerReferences}}
    {{- if and .controller (eq .apiVersion "apps/v1") (eq .kind "ReplicaSet" "DaemonSet")}} replicated{{end}}
  {{- end}}
{{end}}{{end}}
{{- if eq .kind "List"}}{{range .items}}{{template "pod" .}}{{end}}{{else}}{{template "pod" .}}{{end}}
END

# $directory has the file `kubeconfig`, and gets kubectl's cache and temporary files.
sub new {
  my ($class, $directory) = @_;
  return bless { directory => $directory }, $class;
}

# Returns the lines of the output, each as a list of words.
sub run_kubectl {
  my ($self, @arguments) = @_;
  my $directory = $self->{directory};
  my @flags = ("--kubeconfig=$directory/kubeconfig", "--cache-dir=$directory/cache");

  my $pid = open(my $output, '-|') // die "cannot start kubectl: $!\n";
  if ($pid == 0) {
    open STDERR, '>', "$directory/errors" or _exit(1);
    exec qw(timeout -s KILL 10 kubectl --request-timeout=3s), @flags, @arguments or _exit(1);
  }

  my @lines = grep { @$_ } map { [split] } <$output>;
  return @lines if close $output;

  open my $errors, '<', "$directory/errors" or die "kubectl has failed: $!\n";
  die((<$errors>)[-1] // "kubectl has not responded in time\n");
}

# Writes a manifest that only names the pods, so that one kubectl handles those of all namespaces.
sub write_pod_references {
  my ($self, @pods) = @_;
  my $path = "$self->{directory}/pods.yaml";

  open my $file, '>', $path or die "cannot write $path: $!\n";
  for my $pod (@pods) {
    printf $file "---\napiVersion: v1\nkind: Pod\nmetadata: { namespace: '%s', name: '%s' }\n",
      split m{/}, $pod;
  }
  close $file or die "cannot write $path: $!\n";

  return "--filename=$path";
}

sub to_flags { return map { $_ => 1 } @_ }

sub list_leases {
  my ($self) = @_;
  my @lines = $self->run_kubectl(qw(get leases.coordination.k8s.io --namespace=kube-node-lease),
    "--output=go-template=$lease_template");

  return { map { $_->[0] => { renew_time => $_->[1], duration_seconds => $_->[2] } } @lines };
}

sub to_endpoints {
  my ($namespace, $service_name, $family, $node, $pod_name, @ports) = @_;
  return if $pod_name !~ /^[a-z0-9][a-z0-9.-]*\z/;

  my $service = "$namespace/$service_name";
  my %fields = (service => $service, pod => "$namespace/$pod_name", node => $node);
  return map { +{ %fields, port => "$service $family $_" } } @ports;
}

# Returns the Services and their ready endpoints.
sub list_services {
  my ($self) = @_;
  my @lines = $self->run_kubectl('get', 'services,endpointslices.discovery.k8s.io',
    '--all-namespaces', "--output=go-template=$service_template");

  my (%services, @endpoints);
  for my $line (@lines) {
    my ($kind, @words) = @$line;
    if ($kind eq 'service') {
      my ($name, @flags) = @words;
      $services{$name} = { to_flags(@flags) };
    } else {
      push @endpoints, to_endpoints(@words);
    }
  }

  return (\%services, \@endpoints);
}

# Omits pods that no longer exist.
sub get_pods {
  my ($self, @names) = @_;
  return {} unless @names;

  my @lines = $self->run_kubectl('get', $self->write_pod_references(@names), '--ignore-not-found',
    "--output=go-template=$pod_template");

  my %pods;
  for my $line (@lines) {
    my ($name, $node, @flags) = @$line;
    $pods{$name} = { node => $node, to_flags(@flags) };
  }

  return \%pods;
}

# Only the kubelet sets the condition to True again. The node lifecycle controller marks the pods
# of a node just once, so a late True from here could leave a dead pod in its Services.
sub mark_not_ready {
  my ($self, @names) = @_;
  return unless @names;

  my $now = strftime('%Y-%m-%dT%H:%M:%SZ', gmtime);
  my $patch = <<"END";
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: FastFailover
    message: The node does not respond, and does not renew its Lease.
    lastTransitionTime: '$now'
END

  $self->run_kubectl('patch', $self->write_pod_references(@names), '--subresource=status',
    '--field-manager=quorate-fast-failover', "--patch=$patch");
}

1;
