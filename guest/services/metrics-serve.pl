#!/usr/bin/perl
# Written by quorate. Serves the metrics of this machine, and the metrics and the statistics page of haproxy. haproxy has no port of its own for
# them: so a port in use cannot stop it, and it never waits for a client. Started without privileges by quorate-metrics.service, with
#   ADDRESS        address of this machine
#   MACHINE_PORT   port for the file in METRICS, which metrics-collect writes; absent = none
#   HAPROXY_PORT   port for the HTTP socket in HAPROXY; absent = none
#   SALT, LOGIN    SHA-256 of the salt followed by the credentials of the statistics page, as a browser sends them; absent = no page
use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;
use IO::Socket::UNIX;
use IPC::Open2;
use POSIX 'WNOHANG';

my ($most_clients, $most_per_address, $request_s, $answer_s, $stale_s) = (32, 8, 5, 15, 60);

sub response {
  my ($status, $body, $header) = (@_, '');
  return "HTTP/1.1 $status\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: " . length($body) . "\r\nConnection: close\r\n$header\r\n$body";
}

sub of_machine {
  my ($path) = @_;
  return response('404 Not Found', "see /metrics\n") if $path !~ m{^/metrics(\?|$)};
  my $file;
  return response('503 Service Unavailable', "no current values; see systemctl status quorate-metrics-collect\n")
    if !open($file, '<', $ENV{METRICS}) || time - (stat $file)[9] > $stale_s;
  return response('200 OK', join '', <$file>);
}

sub is_logged_in {
  my ($credentials) = $_[0] =~ m{^Authorization: *Basic +([\w+/=]+)}mi or return 0;
  open2(my $out, my $in, 'sha256sum');
  print $in $ENV{SALT}, $credentials;
  close $in;
  return substr(<$out> // '', 0, 64) eq $ENV{LOGIN};
}

# haproxy gets only the path of the request.
sub of_haproxy {
  my ($path, $head) = @_;
  if ($ENV{LOGIN} && $path =~ m{^/stats([;?]|$)}) {
    return response('401 Unauthorized', "this page needs a password\n", qq{WWW-Authenticate: Basic realm="haproxy", charset="UTF-8"\r\n})
      if !is_logged_in($head);
  } elsif ($path !~ m{^/metrics(\?|$)}) {
    return response('404 Not Found', "see /metrics\n");
  }
  my $haproxy = IO::Socket::UNIX->new($ENV{HAPROXY}) or return response('503 Service Unavailable', "haproxy does not answer: $!\n");
  print $haproxy "GET $path HTTP/1.1\r\nHost: haproxy\r\nConnection: close\r\n\r\n";
  return join('', <$haproxy>) || response('503 Service Unavailable', "haproxy does not answer\n");
}

# The alarm ends the process of this client.
sub serve {
  my ($client, $answer) = @_;
  alarm $request_s;
  my $head = '';
  until ($head =~ /\r?\n\r?\n/) { sysread($client, $head, 16384 - length $head, length $head) or return }
  alarm $answer_s;
  my ($path) = $head =~ m{\AGET (/[!-~]*) HTTP/1\.[01]\r?\n};
  print $client defined $path ? $answer->($path, $head) : response('405 Method Not Allowed', "only GET\n", "Allow: GET\r\n");
}

my ($listeners, %answers) = IO::Select->new;
for ([$ENV{MACHINE_PORT}, \&of_machine], [$ENV{HAPROXY_PORT}, \&of_haproxy]) {
  my ($port, $answer) = @$_;
  next if !$port;
  my $listener = IO::Socket::INET->new(LocalAddr => $ENV{ADDRESS}, LocalPort => $port, Listen => 64, ReuseAddr => 1, Blocking => 0)
    or die "cannot listen on $ENV{ADDRESS}:$port: $!\n";
  $listeners->add($listener);
  $answers{$listener} = $answer;
}
# Tells systemd that the ports are open.
exit if fork // die "cannot fork: $!\n";

my %clients;
while (1) {
  my @ready = $listeners->can_read(%clients ? 1 : undef);
  while ((my $ended = waitpid -1, WNOHANG) > 0) { delete $clients{$ended} }
  for my $listener (@ready) {
    my $client = $listener->accept or next;
    my $from = $client->peerhost // next;
    next if keys %clients >= $most_clients || grep({ $_ eq $from } values %clients) >= $most_per_address;
    my $pid = fork // next;
    if ($pid) { $clients{$pid} = $from; next }
    close $_ for $listeners->handles;
    $client->blocking(1);
    serve($client, $answers{$listener});
    exit;
  }
}
