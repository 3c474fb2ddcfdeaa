#!/usr/bin/perl
# Written by quorate. Health checks of the API servers for nginx, whose open source version has none. While a server is not ready and another
# one is, the firewall rejects the connections of nginx to it, so nginx tries the next server within the same client connection.
#
# Started by quorate-nginx-checks.service, which sets
#   SERVERS, API_PORT  addresses of the API servers, separated by commas, and their port
#   PROXY_USER         user of the workers of nginx
#   INTERVAL           seconds between two checks, and for the TLS handshake
#   FAST_INTERVAL      seconds until a check that has failed is repeated
#   TIMEOUT            seconds for the response
#   FALL               failures in a row after which a server gets no connections
#   KEEP_SESSIONS      seconds after which its open connections are reset, too
use strict;
use warnings;
use POSIX qw(ceil);

my ($port, $user, $interval, $fast_interval, $timeout, $fall, $keep_sessions, $servers) =
  map { $ENV{$_} // die "$_ is not set\n" } qw(API_PORT PROXY_USER INTERVAL FAST_INTERVAL TIMEOUT FALL KEEP_SESSIONS SERVERS);
my @servers = split /,/, $servers;
my $table = 'inet quorate_nginx_checks';
# The kernel ends a rejection by itself after this time, even if this program has died.
my $longest_rejection = ceil(3 * (2 * $interval + $timeout)) . 's';

# Like a probe of the kubelet, this sends no secret and does not verify the certificate.
sub ready_servers {
  my @options = (qw(-q -sk --http1.1 --no-progress-meter --noproxy * --parallel --parallel-immediate -w), '%{http_code} %{remote_ip}\n');
  # The request fills a whole packet, so that it fails on a path that loses large ones.
  push @options, '-H', 'X-Padding: ' . 'x' x 1500;
  my @limits = ('--connect-timeout', $interval, '-m', $interval + $timeout);
  open my $curl, '-|', 'curl', @options, @limits, map { ('-o', '/dev/null', "https://$_:$port/readyz") } @servers or die "curl: $!\n";
  return map { /^200 (\S+)/ ? ($1 => 1) : () } <$curl>;
}

# The sets have `typeof` for the same reason as that of api-health-gate.
sub set_of {
  my ($name, @addresses) = @_;
  my $elements = @addresses ? 'elements = { ' . join(', ', map { "$_ timeout $longest_rejection" } @addresses) . ' }' : '';
  return "set $name {\n typeof ip daddr\n flags timeout\n $elements\n }";
}

sub reject {
  my ($down, $long_down) = (set_of('down', @{ $_[0] }), set_of('long_down', @{ $_[1] }));
  open my $nft, '|-', 'nft', '-f', '-' or return warn "nft: $!\n";
  print $nft <<"END";
table $table
delete table $table
table $table {
  $down
  $long_down
  chain output {
    type filter hook output priority filter - 5; policy accept;
    meta skuid "$user" ip daddr \@down tcp dport $port tcp flags & (fin | syn | rst | ack) == syn reject with tcp reset
    meta skuid "$user" ip daddr \@long_down tcp dport $port reject with tcp reset
  }
}
END
  close $nft or warn "nft ended with status $?\n";
}

my (%failures, %changed_at);
my $told = '';
while (1) {
  my %ready = ready_servers();
  for (@servers) {
    $changed_at{$_} = time if !defined $failures{$_} || !$ready{$_} != !!$failures{$_};
    $failures{$_} = $ready{$_} ? 0 : ($failures{$_} // 0) + 1;
  }
  # If no server is ready, none is better than another. Sessions end only if most servers are steadily ready, because their clients list again.
  my @down = %ready ? grep { $failures{$_} >= $fall } @servers : ();
  my $steady = grep { time - $changed_at{$_} > $keep_sessions / 2 } keys %ready;
  my @long_down = 2 * $steady >= @servers ? grep { time - $changed_at{$_} > $keep_sessions } @down : ();
  reject(\@down, \@long_down) if @down || $told;
  warn @down ? "not ready: @down\n" : "no server is rejected\n" if "@down" ne $told;
  $told = "@down";
  my $is_undecided = grep { $_ > 0 && $_ < $fall } values %failures;
  select undef, undef, undef, $is_undecided ? $fast_interval : $interval;
}
