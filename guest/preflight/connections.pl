#!/usr/bin/perl
# Tests the network between hosts before the installation. One host listens on the ports of the
# cluster, and another one connects to them.
# Runs over SSH.
#   listen PORT...            prints "listening" on standard error, and listens for 60 s or while
#                             somebody reads standard output. Skips ports that are in use
#   dial ADDRESS:PORT...      prints ADDRESS:PORT and a reason for each failed connection: blocked,
#                             refused, unreachable, or stalled if only small packets arrive. The
#                             port `vrrp` tests that IP protocol, and PORT/udp tests UDP
use strict;
use warnings;
use Errno qw(EINPROGRESS ECONNREFUSED);
use IO::Select;
use Socket;
use POSIX ();

# A minimal installation has no Time::HiRes.
sub now { (POSIX::times())[0] / POSIX::sysconf(POSIX::_SC_CLK_TCK()) }

my ($mode, @targets) = @ARGV;
# Larger than a packet in any network.
my $text = 'quorate' x 4000;
my $vrrp = 112;
my ($hello, $response) = ('quorate asks', 'quorate answers');
$SIG{PIPE} = 'IGNORE';
$| = 1;

sub open_vrrp_socket { socket(my $socket, PF_INET, SOCK_RAW, $vrrp) or return; return $socket }

sub open_udp_socket { socket(my $socket, PF_INET, SOCK_DGRAM, 0) or return; return $socket }

# A raw socket also returns the IP header.
sub receive_vrrp {
  my ($socket) = @_;
  my $from = recv($socket, my $packet, 2048, 0) or return ('', '');
  return (substr($packet, 20), (unpack_sockaddr_in($from))[1]);
}

sub listen_at {
  my $select = IO::Select->new;
  my ($raw, %udp);
  for my $port (@targets) {
    if (my ($number) = $port =~ m{^(\d+)/udp$}) {
      my $socket = open_udp_socket() or next;
      bind($socket, pack_sockaddr_in($number, INADDR_ANY)) or next;
      $udp{ fileno $socket } = 1;
      $select->add($socket);
      next;
    }
    if ($port eq 'vrrp') { $raw = open_vrrp_socket() and $select->add($raw); next }

    socket(my $socket, PF_INET, SOCK_STREAM, 0) or next;
    setsockopt($socket, SOL_SOCKET, SO_REUSEADDR, 1);
    $select->add($socket)
      if bind($socket, pack_sockaddr_in($port, INADDR_ANY)) && listen($socket, 1024);
  }
  print STDERR "listening\n";
  my $deadline = now() + 60;
  while (now() < $deadline) {
    # Frees the ports when quorate is gone. SSH passes that on only for standard output.
    syswrite STDOUT, "\n" or return;

    for my $socket ($select->can_read(0.2)) {
      if ($raw && $socket == $raw) {
        my ($message, $sender) = receive_vrrp($raw);
        send($raw, $response, 0, pack_sockaddr_in(0, $sender)) if $message eq $hello;
      } elsif ($udp{ fileno $socket }) {
        # The response repeats the target, because it may come from another address of this host.
        my $from = recv($socket, my $message, 2048, 0) or next;
        send($socket, "$response $1", 0, $from) if $message =~ /^$hello (\S+)$/;
      } elsif (accept(my $client, $socket)) {
        # This is sent separately, so that a small packet arrives even if large ones are lost.
        syswrite($client, 'quorate');
        syswrite($client, $text);
      }
    }
  }
}

sub dial {
  my (%open, %pending_vrrp, %pending_udp, %received_bytes);
  my $select = IO::Select->new;
  my ($raw, $udp);
  for my $target (@targets) {
    my ($address, $port) = split /:/, $target;
    my $host = inet_aton($address);
    if ($port eq 'vrrp') {
      if (!$raw) { $raw = open_vrrp_socket() or next; $select->add($raw) }
      $pending_vrrp{$host} = $target;
      next;
    }
    if ($port =~ s{/udp$}{}) {
      if (!$udp) { $udp = open_udp_socket() or next; $select->add($udp) }
      $pending_udp{$target} = pack_sockaddr_in($port, $host);
      next;
    }

    socket(my $socket, PF_INET, SOCK_STREAM, 0) or next;
    $socket->blocking(0);
    my $done = connect($socket, pack_sockaddr_in($port, $host));
    if (!$done && $! != EINPROGRESS) { print "$target unreachable\n"; next }
    $open{ fileno $socket } = [ $socket, $target ];
    $received_bytes{$target} = 0;
    $select->add($socket);
  }
  my ($deadline, $resend_at) = (now() + 2.5, 0);
  while ((%open || %pending_vrrp || %pending_udp) && now() < $deadline) {
    if (now() >= $resend_at) {
      send($udp, "$hello $_", 0, $pending_udp{$_}) for keys %pending_udp;
      send($raw, $hello, 0, pack_sockaddr_in(0, $_)) for keys %pending_vrrp;
      $resend_at = now() + 0.5;
    }
    for my $socket ($select->can_read(0.2)) {
      if ($raw && $socket == $raw) {
        my ($message, $sender) = receive_vrrp($raw);
        delete $pending_vrrp{$sender} if $message eq $response;
        next;
      }
      if ($udp && $socket == $udp) {
        recv($udp, my $message, 2048, 0) or next;
        delete $pending_udp{$1} if $message =~ /^$response (\S+)$/;
        next;
      }

      my $target = $open{ fileno $socket }[1];
      my $size = sysread($socket, my $piece, 65536);
      if (!defined $size && $received_bytes{$target} == 0) {
        print "$target ", $! == ECONNREFUSED ? 'refused' : 'unreachable', "\n"
      }
      $received_bytes{$target} += $size // 0;
      next if $size;
      $select->remove($socket);
      delete $open{ fileno $socket };
    }
  }
  for (values %open) {
    my ($socket, $target) = @$_;
    # The connection is open without data: a running service waits for a request.
    next if $received_bytes{$target} == 0 && getpeername $socket;
    print "$target ", $received_bytes{$target} == 0 ? 'blocked' : 'stalled', "\n";
  }
  print "$_ blocked\n" for values(%pending_vrrp), keys(%pending_udp);
}

$mode eq 'listen' ? listen_at() : dial();
