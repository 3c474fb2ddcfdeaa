#!/usr/bin/perl
# Finds out which packets the network between two hosts delivers. Runs over SSH, uses only the
# interface that has ADDRESS, and configures nothing. TOKEN marks the packets of one test.
#   listen ADDRESS TOKEN TARGET...   prints on standard error, for 60 s or until quorate is gone:
#       route TARGET direct|indirect INTERFACE   indirect = through a router, or not at all
#       listening INTERFACE MTU FORWARDS         FORWARDS is 1 if the host forwards packets
#       received ID                              also if the host's firewall then drops the packet
#   send ADDRESS TOKEN   sends a packet for each line of standard input, and prints the ID of those
#                        that this host does not let out:
#       ID PEER SOURCE DESTINATION udp|syn|syn-ack PORT BYTES TTL valid|damaged
use strict;
use warnings;
use Errno qw(EMSGSIZE);
use IO::Select;
use Socket;

# Numbers of Linux that Socket does not export in every version.
my ($pf_packet, $eth_p_ip, $ipproto_raw) = (17, 0x0800, 255);
my ($so_bindtodevice, $so_attach_filter, $so_rcvbufforce) = (25, 26, 33);

# Above the range of Linux for outgoing connections, so that no packet belongs to one.
my $client_port = 61789;

my ($mode, $address, $token, @targets) = @ARGV;
alarm 60;
$ENV{PATH} .= ':/usr/sbin:/sbin';

my ($index, $interface) = `ip -o -4 address show to $address` =~ /^(\d+): (\S+)/
  or die "no interface has $address\n";

sub print_route {
  my ($target) = @_;
  my $route = `ip -o -4 route get $target from $address 2>/dev/null`;
  my ($device) = $route =~ / dev (\S+)/;
  my $kind = $device && $route !~ / via / ? 'direct' : 'indirect';
  print STDERR "route $target $kind " . ($device // '-') . "\n";
}

# The kernel passes on only the start of packets from or to $client_port, however busy the host is.
sub open_capture {
  my $program = pack '(S C C L)*', (
    0x28, 0, 0, 20, 0x15, 2, 0, $client_port,    # load and compare the source port
    0x28, 0, 0, 22, 0x15, 0, 1, $client_port,    # the same for the destination port
    0x06, 0, 0, 128, 0x06, 0, 0, 0,              # accept 128 bytes, or none
  );

  socket(my $socket, $pf_packet, SOCK_DGRAM, 0) or die "no packet socket: $!\n";
  setsockopt($socket, SOL_SOCKET, $so_attach_filter, pack('S x![P] P', 6, $program))
    or die "no packet filter: $!\n";
  setsockopt($socket, SOL_SOCKET, $so_rcvbufforce, 4 << 20);
  bind($socket, pack('S n i x12', $pf_packet, $eth_p_ip, $index)) or die "$interface: $!\n";

  return $socket;
}

sub listen_for_packets {
  my $socket = open_capture();
  my ($mtu) = `ip -o link show dev \Q$interface\E` =~ / mtu (\d+)/;
  open my $setting, '<', "/proc/sys/net/ipv4/conf/$interface/forwarding" or die "$interface: $!\n";
  my $forwards = <$setting> == 0 ? 0 : 1;

  print_route($_) for @targets;
  print STDERR "listening $interface $mtu $forwards\n";

  my $select = IO::Select->new($socket);
  while (1) {
    my $packet = '';
    recv($socket, $packet, 128, 0) if $select->can_read(0.2);
    if ($packet =~ /quorate $token (\d+);/) {
      print STDERR "received $1\n";
    } else {
      # This fails when quorate is gone. SSH passes that on only for standard output.
      syswrite STDOUT, "\n" or return;
    }
  }
}

# RFC 1071. Never 0, which means "no checksum" in UDP.
sub checksum {
  my $sum = unpack '%32n*', "$_[0]\0";
  return 0xffff - $sum % 0xffff;
}

# Returns the IP protocol, the offset of the checksum, and the header.
sub build_transport_header {
  my ($kind, $port, $length) = @_;

  # A VXLAN header follows, with the last network identifier, so that running nodes ignore it.
  return (17, 6, pack('n4 N2', $client_port, $port, $length, 0, 1 << 27, 0xffffff00))
    if $kind eq 'udp';
  return (6, 16, pack('n2 N2 n4', $client_port, $port, 1, 0, 0x5002, 0xffff, 0, 0))
    if $kind eq 'syn';
  return (6, 16, pack('n2 N2 n4', $port, $client_port, 1, 2, 0x5012, 0xffff, 0, 0));
}

sub build_packet {
  my ($id, $source, $destination, $kind, $port, $bytes, $ttl, $state) = @_;
  my $length = $bytes - 20;
  my $addresses = inet_aton($source) . inet_aton($destination);
  my ($protocol, $offset, $header) = build_transport_header($kind, $port, $length);

  my $segment = pack "a$length", "${header}quorate $token $id;";
  my $sum = checksum($addresses . pack('n2', $protocol, $length) . $segment);
  $sum = $sum == 1 ? 2 : 1 if $state eq 'damaged';
  substr($segment, $offset, 2) = pack 'n', $sum;

  my $dont_fragment = 0x4000;
  return pack('n4 C2 n', 0x4500, $bytes, 0, $dont_fragment, $ttl, $protocol, 0)
    . $addresses . $segment;
}

# The kernel takes the route to the peer, whatever the header says, and uses only this host's own
# address in ARP.
sub send_packets {
  socket(my $socket, PF_INET, SOCK_RAW, $ipproto_raw) or die "no raw socket: $!\n";
  setsockopt($socket, SOL_SOCKET, $so_bindtodevice, "$interface\0") or die "$interface: $!\n";
  bind($socket, pack_sockaddr_in(0, inet_aton($address))) or die "$address: $!\n";

  while (<STDIN>) {
    my ($id, $peer, @fields) = split;
    my $next_hop = pack_sockaddr_in(0, inet_aton($peer));
    my $is_sent = send($socket, build_packet($id, @fields), MSG_DONTWAIT, $next_hop);
    print "$id\n" unless $is_sent || $! == EMSGSIZE;

    # A burst could overflow a queue.
    select(undef, undef, undef, 0.0005);
  }
}

$mode eq 'listen' ? listen_for_packets() : send_packets();
