#!/usr/bin/perl
# Finds what would fail at the next boot of this machine, and components that do not run what their
# files say. Runs over SSH and changes nothing. Requires functions.pl.
# Prints `boot TEXT` and `stale TEXT` for each finding, `process BASE64` with the arguments of each
# control plane component, `renewing` while the machine renews its certificates, `image NAME` for
# each image, and `end`. A finding about a unit or a missing file is followed by `not-enabled UNIT`
# or `missing PATH`. `rejected PROGRAM TEXT` quotes the validator, and so can have a password.
#   enabled    units that must start at boot
#   wanted     units that those start
#   services   units whose state is needed, so that one call of systemctl reads all
#   files      files that must exist
#   readers    configuration files whose certificates and keys must exist
#   validator  a command that tests the configuration of what moves the virtual IP, or empty
use strict;

my @units = (list_parameter('enabled'), list_parameter('wanted'));
my %is_required = map { $_ => 1 } list_parameter('enabled');

sub has_service { return grep { $_ eq "$_[0].service" } @units }

sub report_processes {
  print "renewing\n" if show_service('quorate-certificates.service')->{SubState} eq 'start';

  for my $process (grep { m{^/proc/[0-9]} } list_directory('/proc')) {
    # The kernel keeps 15 characters of a name.
    next if read_file("$process/comm") !~ /^(etcd|kube-(apiserver|controller|scheduler))$/;
    print 'process ', to_base64(read_file("$process/cmdline")), "\n";
  }
}

# When the newest process of a service started, in seconds since 1970. A reload of a proxy starts
# new ones. Undefined if that is unknown.
sub find_start_time {
  my ($component) = @_;
  my $main = show_service("$component.service")->{MainPID} or return;
  my @pids = $main;
  if ($component eq 'haproxy' || $component eq 'nginx') {
    my $children = "/proc/$main/task/$main/children";
    return if !-e $children;
    push @pids, split ' ', read_file($children);
  }

  my @ticks = map { read_file("/proc/$_/stat") =~ /.*\) (?:\S+ ){19}([0-9]+)/s } @pids or return;
  my ($newest) = sort { $b <=> $a } @ticks;
  my ($booted) = read_file('/proc/stat') =~ /^btime ([0-9]+)/m;
  return $booted + int($newest / 100);
}

# A service is stale if a file has changed after it started. The margin covers steps of the clock.
sub report_stale {
  my ($component, @paths) = @_;
  return if !has_service($component);

  my $started = find_start_time($component) // return;
  for my $path (@paths) {
    my $changed = (stat $path)[9] // next;
    next if $changed <= $started + 5 || $changed > time;
    print "stale $component has not read the changed $path\n";
  }
}

sub report_units {
  my %states = read_enablement(@units);
  for my $unit (@units) {
    my $state = $states{$unit};
    my $finding =
        $state =~ /^masked/ ? 'masked'
      : $state =~ /^(not-found)?$/ ? 'missing'
      : $state =~ /^(disabled|enabled-runtime)$/ && $is_required{$unit} ? 'disabled'
      : next;
    print "boot $unit is $finding\nnot-enabled $unit\n";
  }
}

sub report_files {
  my @lines = map { s/#.*//r } read_lines(list_parameter('readers'));
  my @keys = map { m{/etc/kubernetes/pki/[\w./-]+\.(?:crt|key|pub)\b}g } @lines;

  for my $path (list_parameter('files'), @keys) {
    print "boot $path is missing or empty\nmissing $path\n" if !-s $path;
  }
}

sub validate {
  my @command = @_ or return;
  my $output = run_with_errors(@command);
  return if $? == 0;

  my ($reason) = grep { !/NOTICE|WARNING/ } split /\n/, $output;
  print "rejected $command[0] ", substr($reason, 0, 200), "\n";
}

sub report_node {
  if (!-e '/run/systemd/container') {
    for my $module (qw(overlay nf_conntrack)) {
      next if succeeds('modprobe', '-n', '-q', $module);
      print "boot the kernel module $module cannot be loaded\n";
    }
  }

  my $config = read_file('/var/lib/kubelet/config.yaml');
  my $has_swap = grep { /^[^#\s]\S*\s+\S+\s+swap\s/ } read_lines('/etc/fstab');
  print "boot /etc/fstab turns on swap, with which this kubelet does not start\n"
    if $has_swap && $config !~ /^failSwapOn: false/m;
  print 'kubelet ', to_base64($config), "\n";

  my $images = run('ctr', qw(--timeout 3s --connect-timeout 1s --namespace k8s.io images ls -q));
  print "image $_\n" for grep { !/^sha256:/ } split /\n/, $images;
}

# These compare processes with the state of their services, so nothing slow comes before them.
report_processes() if has_service('kubelet');
report_stale('kubelet', qw(/var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env),
  qw(/etc/default/kubelet /etc/sysconfig/kubelet));
report_stale('containerd', qw(/etc/containerd/config.toml /etc/containerd/quorate.toml));
report_stale('haproxy', '/etc/haproxy/haproxy.cfg');
report_stale('nginx', '/etc/nginx/nginx.conf');

report_units();
report_files();

validate('haproxy', qw(-c -f /etc/haproxy/haproxy.cfg)) if has_service('haproxy');
validate('nginx', qw(-t -q)) if has_service('nginx');
validate(list_parameter('validator'));
validate('containerd', qw(--config /etc/containerd/config.toml config dump))
  if has_service('containerd') && -e '/etc/containerd/config.toml';

report_node() if has_service('kubelet');
print "end\n";
