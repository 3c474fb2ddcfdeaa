#!/usr/bin/perl
# Tests the Services from this node, with new connections. Runs over SSH. Prints a line for each of
# proxy, service and dns: the name, then `ok`, `off`, `no-route` or what failed.
#   arguments: address of the Service kubernetes, address of the cluster's DNS, domain of the
#              cluster; then `proxy` and `dns` if they are off
use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;

my ($service, $dns, $domain, @off) = @ARGV;
my %off = map { $_ => 'off' } @off;
$SIG{PIPE} = 'IGNORE';

sub failure { return $@ =~ /timeout/ ? 'timed out' : lc "$!" }

# The rules outlive kube-proxy, so query it directly. It returns 503 if it cannot update them.
sub check_proxy {
  my $socket = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => 10256, Timeout => 1)
    or return 'is not running';
  syswrite $socket, "GET /livez HTTP/1.0\r\n\r\n";
  return 'does not answer'
    unless IO::Select->new($socket)->can_read(1) && sysread $socket, my $response, 100;
  return $response =~ m{^HTTP/\S+ 200} ? 'ok' : 'cannot update its rules';
}

# The kernel looks for a route before it applies the rules. A host without a default route has none,
# although its pods reach Services.
sub has_route { return IO::Socket::INET->new(PeerAddr => shift, PeerPort => 53, Proto => 'udp') }

sub check_service {
  return 'no-route' unless has_route($service);
  return IO::Socket::INET->new(PeerAddr => $service, PeerPort => 443, Timeout => 1)
    ? 'ok'
    : failure();
}

# Retries if a packet is lost, as a resolver does.
sub check_dns {
  my $name = join '', map { pack 'C/a', $_ } split(/\./, "kubernetes.default.svc.$domain"), '';
  my $result;
  for (1 .. 3) {
    my $socket = has_route($dns) or return 'no-route';
    my $response;
    if (!send $socket, pack('n6', 1, 0x0100, 1, 0, 0, 0) . $name . pack('n2', 1, 1), 0) {
      $result = 'rejected'
    }
    elsif (!IO::Select->new($socket)->can_read(0.4)) { $result = 'timed out' }
    elsif (!defined recv $socket, $response, 4096, 0) { $result = lc "$!" }
    elsif (index($response, pack 'nC4', 4, split /\./, $service) >= 0) { return 'ok' }
    else { $result = "kubernetes.default.svc.$domain is not resolved to $service" }
  }
  return $result;
}

print 'proxy ', $off{proxy} // check_proxy(), "\n";
print 'service ', check_service(), "\n";
print 'dns ', $off{dns} // check_dns(), "\n";
