#!/usr/bin/perl
# Asks the network of this machine who has an IPv4 address, for at most 1.2 s. Runs over SSH. Prints
# the MAC address of the first neighbour that claims it, or nothing.
#   own: the address of this machine, which selects the interface
#   address: the one to ask for
use strict;
use warnings;
use Socket qw(inet_aton SOCK_DGRAM);

# Numbers of Linux that Socket does not export.
my ($pf_packet, $eth_p_arp) = (17, 0x0806);

my ($own, $address) = map { list_parameter($_) } qw(own address);
my ($index) = run(qw(ip -o -4 address show to), $own) =~ /^(\d+):/ or die "no interface has $own\n";

my $broadcast = pack 'S n i x3 C a8', $pf_packet, $eth_p_arp, $index, 6, "\xff" x 6;
socket my $socket, $pf_packet, SOCK_DGRAM, 0 or die "no packet socket: $!\n";
bind $socket, $broadcast or die "bind: $!\n";

my $own_mac = unpack 'x12 a6', getsockname $socket;
my $target = inet_aton($address);
my $request = pack 'n2 C2 n a6 a4 x6 a4', 1, 0x0800, 6, 4, 1, $own_mac, inet_aton($own), $target;

# Repeats the request in case a packet is lost.
for (1 .. 3) {
  send $socket, $request, 0, $broadcast or die "send: $!\n";

  my $seconds = 0.4;
  while ($seconds > 0) {
    vec(my $sockets = '', fileno $socket, 1) = 1;
    (my $count, $seconds) = select $sockets, undef, undef, $seconds;
    last if $count < 1;

    recv $socket, my $packet, 28, 0;
    my ($mac) = $packet =~ /^.{6}\0\x02(.{6})\Q$target\E/s or next;
    print join(':', unpack '(H2)*', $mac), "\n";
    exit;
  }
}
