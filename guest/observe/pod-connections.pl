#!/usr/bin/perl
# Requests several URLs at once, and resolves their names as a pod does. pod-connections.sh starts it
# in the pod's network namespace. Prints a line for each URL: the URL, then `ok` and the first line
# of the response's body, or `failed` and the reason.
#   arguments: the pod's resolv.conf; the time limit in seconds; the URLs, separated by spaces
use strict;
use warnings;
use Socket qw(getaddrinfo inet_ntoa AI_NUMERICHOST SOCK_DGRAM SOCK_STREAM);

my ($resolver_path, $seconds, @urls) = (shift, shift, split ' ', shift);
$SIG{PIPE} = 'IGNORE';

open my $file, '<', $resolver_path or die "$resolver_path: $!\n";
read $file, my $resolver, 65536;
my @servers = $resolver =~ /^nameserver\s+(\S+)/gm;
my @domains = map { split ' ' } $resolver =~ /^search\s+(.*)/m;

# Each URL has a process. Its last report is its result, also if the time runs out.
pipe my $reports, my $reporter or die "pipe: $!\n";
my ($url, $action);
sub report { syswrite $reporter, "$url @_\n" }
sub begin { $action = shift; report("failed $action: timed out") }
sub fail { report("failed $action:", lc shift); exit }

# Returns whether there is input, and the time that is left.
sub wait_for_input {
  my ($handle, $timeout) = @_;
  vec(my $handles = '', fileno $handle, 1) = 1;
  return select $handles, undef, undef, $timeout;
}

sub connect_to {
  my ($type, $address, $port) = @_;
  my ($error, $peer) = getaddrinfo($address, $port, { flags => AI_NUMERICHOST, socktype => $type });
  fail("$error") if $error;

  socket my $socket, $peer->{family}, $type, 0 or fail("$!");
  return connect($socket, $peer->{addr}) ? $socket : undef;
}

# Returns the IPv4 address of a full name, or nothing. Like a resolver, it asks each server twice,
# and waits 5 s for each response.
sub query {
  my ($name, $full_name) = @_;
  my $question = join('', map { pack 'C/a', $_ } split(/\./, $full_name), '') . pack 'n2', 1, 1;
  my $error = 'no name server';

  for my $server (@servers, @servers) {
    begin("lookup $name on $server");
    my $socket = connect_to(SOCK_DGRAM, $server, 53);
    my $response;
    if (!$socket || !send $socket, pack('n6', 1, 0x0100, 1, 0, 0, 0) . $question, 0) { $error = "$!" }
    elsif (!(wait_for_input($socket, 5))[0]) { $error = 'timed out' }
    elsif (!defined recv $socket, $response, 4096, 0) { $error = "$!" }
    elsif (length $response < 12 || (unpack('x3 C', $response) & 15) !~ /^[03]$/) {
      $error = 'server misbehaving';
    }
    # Type A, class IN, any lifetime, 4 bytes.
    else { return map { inet_ntoa($_) } substr($response, 12) =~ /\0\x01\0\x01.{4}\0\x04(.{4})/s }
  }
  fail($error);
}

sub resolve {
  my ($name) = @_;
  return $name if $name =~ /:|^[\d.]+$/;

  begin("lookup $name");
  for my $full_name ((map {"$name.$_"} @domains), $name) {
    my ($address) = query($name, $full_name);
    return $address if $address;
  }
  fail('no such host');
}

sub request {
  my ($host, $port, $path) = $url =~ m{^http://\[?([^/\]]+)\]?:(\d+)(/.*)};
  my $address = resolve($host);

  begin("connect to $address port $port");
  my $socket = connect_to(SOCK_STREAM, $address, $port) or fail("$!");

  begin("read from $address port $port");
  syswrite $socket, "GET $path HTTP/1.0\r\n\r\n";
  # A server that closes with unread input resets the connection after its response.
  my ($response, $count) = '';
  1 while length $response < 4096 and $count = sysread $socket, $response, 4096, length $response;
  my ($body) = $response =~ /\r\n\r\n([ -~]{0,200})/ or fail(defined $count ? 'no response' : "$!");
  report("ok $body");
}

my @processes = map {
  my $pid = fork // die "fork: $!\n";
  if (!$pid) { $url = $_; request(); exit }
  $pid;
} @urls;
close $reporter;

my $text = '';
while (1) {
  (my $has_input, $seconds) = wait_for_input($reports, $seconds);
  last if $has_input < 1;
  sysread $reports, $text, 4096, length $text or last;
}
kill KILL => @processes;

my %results = $text =~ /^(\S+) (.*)$/gm;
print "$_ ", $results{$_} // 'failed timed out', "\n" for @urls;
