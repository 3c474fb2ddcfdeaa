#!/usr/bin/perl
# Sends one query to several name servers at once, for at most 1.5 s. Runs over SSH. Prints a line
# for each server: its address, then the response code, such as NOERROR, or `no route` or what else
# failed.
#   arguments: the name, for its address, or `.` for the root's name servers; then the servers
use strict;
use warnings;
use IO::Select;
use Socket qw(getaddrinfo AI_NUMERICHOST SOCK_DGRAM);

my ($name, @servers) = @ARGV;
my @codes = qw(NOERROR FORMERR SERVFAIL NXDOMAIN NOTIMP REFUSED);
my $labels = join '', map { pack 'C/a', $_ } split(/\./, $name), '';
my $query = pack('n6', 1, 0x0100, 1, 0, 0, 0) . $labels . pack('n2', $name eq '.' ? 2 : 1, 1);

my $pending = IO::Select->new;
my (%server_of, %result);

for my $server (@servers) {
  my %hints = (flags => AI_NUMERICHOST, socktype => SOCK_DGRAM);
  my ($error, $peer) = getaddrinfo($server, 53, \%hints);
  my $socket;
  if ($error) { $result{$server} = 'not an address' }
  elsif (socket($socket, $peer->{family}, SOCK_DGRAM, 0) && connect $socket, $peer->{addr}) {
    $server_of{$socket} = $server;
    $pending->add($socket);
  }
  else { $result{$server} = 'no route' }
}

sub finish {
  my ($socket, $result) = @_;
  $result{ $server_of{$socket} } = $result;
  $pending->remove($socket);
}

sub read_response {
  defined recv shift, my $response, 4096, 0 or return lc "$!";
  return 'invalid response' if length $response < 12;
  return $codes[ unpack('x3 C', $response) & 15 ] // 'invalid response';
}

# Repeats the query in case a packet is lost, as a resolver does.
for (1 .. 3) {
  for my $socket ($pending->handles) { send $socket, $query, 0 or finish($socket, 'rejected') }
  while (my @ready = $pending->can_read(0.5)) { finish($_, read_response($_)) for @ready }
}

print "$_ ", $result{$_} // 'timed out', "\n" for @servers;
