#!/usr/bin/perl
# Prints `name-server ADDRESS yes|no` for each name server of this host: whether it responds within
# 1.5 s. If an address is given, also sends a packet to it, so that the kernel resolves its MAC
# address. That packet takes no router, which could be a public one.
use strict;
use warnings;
use IO::Select;
use POSIX ();
use Socket;

# A minimal installation has no Time::HiRes.
sub now { (POSIX::times())[0] / POSIX::sysconf(POSIX::_SC_CLK_TCK()) }

my ($address) = @ARGV;
socket(my $socket, PF_INET, SOCK_DGRAM, 0) or exit 1;
send($socket, '', MSG_DONTROUTE, pack_sockaddr_in(9, inet_aton($address))) if $address;

my %waiting;
if (open my $config, '<', '/etc/resolv.conf') {
  while (<$config>) { $waiting{$1} = 1 if /^\s*nameserver\s+([0-9.]+)/ }
}

# Requests the name servers of the root zone, which every resolver can return.
my $query = pack('n6 C n2', 0x7175, 0x0100, 1, 0, 0, 0, 0, 2, 1);
my $select = IO::Select->new($socket);
my ($deadline, $resend_at) = (now() + 1.5, 0);
while (%waiting && now() < $deadline) {
  if (now() >= $resend_at) {
    send($socket, $query, 0, pack_sockaddr_in(53, inet_aton($_))) for keys %waiting;
    $resend_at = now() + 0.5;
  }
  next unless $select->can_read(0.1);
  my $from = recv($socket, my $response, 512, 0) or next;
  my (undef, $server) = unpack_sockaddr_in($from);
  $server = inet_ntoa($server);
  print "name-server $server yes\n" if delete $waiting{$server};
}

print "name-server $_ no\n" for sort keys %waiting;
select(undef, undef, undef, 0.3) if $address && now() < $deadline - 1.2;
