#!/usr/bin/perl
# Written by quorate. Writes the metrics of this machine (src/features/metrics/model.ts) every ten seconds: its certificates, what the timer of the backups
# has recorded, and the state of its balancer. It needs root for them, so another program serves the file. Started by
# quorate-metrics-collect.service, with
#   METRICS      the file
#   NEEDED       how many balancers must work; absent without a virtual IP
#   VIRTUAL_IP   only on a balancer, with:
#   PROXY_PORT, PROXY_PATH   where the proxy responds on loopback
#   READY        a program that succeeds if the manager of the virtual IP can take it
use strict;
use warnings;
use IO::Socket::INET;

sub content { open my $file, '<', $_[0] or return ''; local $/; return <$file> // '' }

# samples: pairs of labels and value.
sub gauge {
  my ($name, $help, %samples) = @_;
  my @lines = map { "quorate_$name$_ $samples{$_}\n" } grep { defined $samples{$_} } sort keys %samples;
  return @lines ? ("# HELP quorate_$name $help\n# TYPE quorate_$name gauge\n", @lines) : ();
}

# Debian's perl-base has no modules for dates and for base64.
sub seconds_of {
  my ($year, $month, $day, $hour, $minute, $second) = ($_[0] // '') =~ /^(\d{4})(\d\d)(\d\d)T?(\d\d)(\d\d)(\d\d)/ or return undef;
  ($year, $month) = ($year - 1, $month + 12) if $month < 3;
  my $days = 365 * $year + int($year / 4) - int($year / 100) + int($year / 400) + int((153 * ($month - 3) + 2) / 5) + $day - 719469;
  return (($days * 24 + $hour) * 60 + $minute) * 60 + $second;
}

sub from_base64 {
  (my $text = $_[0] // '') =~ tr{A-Za-z0-9+/}{}cd;
  $text =~ tr{A-Za-z0-9+/}{ -_};
  return join '', map { unpack 'u', chr(32 + length() * 3 / 4) . $_ } $text =~ /(.{1,60})/gs;
}

# Of the first certificate in a file. Its validity is a sequence of two times, each with a year of two or four digits (RFC 5280, 4.1.2.5).
sub expiry_of {
  my $text = content($_[0]);
  $text = from_base64($1) if $text =~ /^ *client-certificate-data: (.+)/m;
  my ($pem) = $text =~ /-BEGIN CERTIFICATE-+([^-]+)/;
  my ($end) = from_base64($pem) =~ /\x30[\x1e\x20\x22](?:\x17\x0d|\x18\x0f)\d+Z(?:\x17\x0d|\x18\x0f)(\d+)Z/ or return undef;
  return seconds_of(length $end == 14 ? $end : ($end lt '50' ? '20' : '19') . $end);
}

sub certificates {
  my @files = grep { m{^[\w./+-]+\z}a } glob '/etc/kubernetes/pki/*.crt /etc/kubernetes/pki/etcd/*.crt /etc/kubernetes/*.conf
    /etc/haproxy/ca.crt /var/lib/kubelet/pki/kubelet.crt /var/lib/kubelet/pki/kubelet-client-current.pem';
  return gauge('certificate_expiry_timestamp_seconds', 'When the certificate in this file expires.', map { (qq({name="$_"}), expiry_of($_)) } @files);
}

# The same files as in guest/observe/last-backup.sh.
sub backups {
  my ($config, $state) = ('/etc/quorate/backup', '/var/lib/quorate');
  my ($hours) = content($config) =~ /^EVERY_HOURS="(\d+)"/m or return;
  my ($newest, $proven) = map { seconds_of(content("$state/$_-backup") =~ /.*(\d{8}T\d{6})Z/) } qw(newest proven);
  return (
    gauge('backup_last_timestamp_seconds', 'Time of the newest scheduled backup that this machine has made or found.', '', $newest),
    gauge('backup_proven_timestamp_seconds', 'When a backup was last restored as a test.', '', $proven),
    gauge('backup_configured_timestamp_seconds', 'When the settings of the backups last changed.', '', (stat $config)[9]),
    gauge('backup_interval_seconds', 'Time between two scheduled backups.', '', $hours * 3600),
    gauge('backup_failed', 'Whether the last attempt of this machine failed.', '', -e "$state/backup-problem" ? 1 : 0),
  );
}

sub proxy_responds {
  my $proxy = IO::Socket::INET->new(PeerAddr => "127.0.0.1:$ENV{PROXY_PORT}", Timeout => 2) or return 0;
  print $proxy "GET $ENV{PROXY_PATH} HTTP/1.0\r\n\r\n";
  vec(my $readable = '', fileno $proxy, 1) = 1;
  my $answer;
  return select($readable, undef, undef, 2) > 0 && sysread($proxy, $answer, 4096) && $answer =~ m{^HTTP/1\.. 200};
}

sub balancer {
  return if !$ENV{VIRTUAL_IP};
  my $holds = `ip -4 -o address show` =~ m{ inet \Q$ENV{VIRTUAL_IP}\E/};
  my $ready = proxy_responds() && system('timeout', '-k', 1, 5, $ENV{READY}) == 0;
  return (
    gauge('balancer_holds_virtual_ip', 'Whether this balancer has the virtual IP.', '', $holds ? 1 : 0),
    gauge('balancer_ready', 'Whether this balancer works, and has the virtual IP or can take it.', '', $ready ? 1 : 0),
  );
}

$SIG{PIPE} = sub { };
while (1) {
  my @lines = (certificates(), backups(), balancer(), gauge('balancers_needed', 'How many balancers must work.', '', $ENV{NEEDED}));
  # begin FAST_FAILOVER, the file that exists while that service works
  push @lines, gauge('fast_failover_ready', 'Whether this control plane probes the nodes.', '', -e $ENV{FAST_FAILOVER} ? 1 : 0);
  # end FAST_FAILOVER
  my $file;
  open($file, '>', "$ENV{METRICS}.new") and print $file @lines and close $file and rename "$ENV{METRICS}.new", $ENV{METRICS}
    or die "cannot write $ENV{METRICS}: $!\n";
  sleep 10;
}
