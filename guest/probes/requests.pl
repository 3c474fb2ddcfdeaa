# Sends requests at fixed times and reports each response. Arguments: the id of a process with which the program ends, then the requests.
use strict; use warnings; use Socket;
use Errno qw(EINPROGRESS EAGAIN EINTR);
my $pod = shift @ARGV;
my @asks = map { my ($key, $every, $proto, $ip, $port, $send, $expect) = split /,/, $_, -1;
  my $to = $ip =~ /:/ ? pack_sockaddr_in6($port, Socket::inet_pton(AF_INET6, $ip)) : pack_sockaddr_in($port, inet_aton($ip));
  { key => $key, every => $every, udp => $proto eq 'udp', to => $to, bytes => pack('H*', $send),
    expect => pack('H*', $expect) } } @ARGV;
my $start = now();
my $i = 0;
$_->{next} = $start + $_->{every} * ($i++ / @asks) for @asks;
my %open; my $number = int rand 60000; my @out; my $told = now(); my $checked = now();
sub done { # a request, and '' or the reason for its failure
  my ($q, $why) = @_;
  my $at = now();
  # The network ends with the pod, which is no failure of the Service.
  if ($why && !-d "/proc/$pod") { say_line(join "\n", @out) if @out; exit 0 }
  push @out, sprintf('s %s %.2f %.2f %s', $q->{key}, $q->{due}, $at - $q->{due}, $why);
  if ($q->{sock}) { delete $open{fileno $q->{sock}}; close $q->{sock} }
}
sub named {
  my $e = $! + 0;
  return 'refused' if $e == Errno::ECONNREFUSED(); return 'reset' if $e == Errno::ECONNRESET() || $e == Errno::EPIPE();
  return 'no route' if $e == Errno::EHOSTUNREACH() || $e == Errno::ENETUNREACH(); return 'timeout' if $e == Errno::ETIMEDOUT();
  return "error $e";
}
sub ask {
  my ($a, $due) = @_;
  my %q = (key => $a->{key}, due => $due, a => $a, stage => 'connect', got => '', until => $due + 2000, connect => now() + 500);
  my $type = $a->{udp} ? SOCK_DGRAM : SOCK_STREAM;
  socket(my $s, sockaddr_family($a->{to}), $type | 04000, 0) or return done(\%q, 'connect ' . named());
  my $ok = connect $s, $a->{to};
  my $e = $! + 0;
  $q{sock} = $s; $q{fd} = fileno $s; $open{$q{fd}} = \%q;
  if ($a->{udp}) {
    $q{id} = pack 'n', $number++ % 65536;
    $q{until} = $due + 1000;
    my $sent = $ok && send $s, $q{id} . substr($a->{bytes}, 2), 0;
    return done(\%q, 'send ' . named()) unless $sent;
    $q{stage} = 'answer';
  } elsif (!$ok && $e != EINPROGRESS) { $! = $e; done(\%q, 'connect ' . named()) }
}
sub writable {
  my ($q) = @_;
  my $e = unpack 'i', getsockopt($q->{sock}, SOL_SOCKET, SO_ERROR);
  if ($e) { $! = $e; return done($q, 'connect ' . named()) }
  # Without anything to send, the connection is the answer.
  return done($q, '') if $q->{a}{bytes} eq '';
  $q->{stage} = 'answer';
  my $n = syswrite $q->{sock}, $q->{a}{bytes};
  done($q, 'send ' . named()) unless defined $n;
}
sub readable {
  my ($q) = @_;
  my $n = sysread $q->{sock}, my $bytes, 4096;
  if (!defined $n) { return if $! == EAGAIN || $! == EINTR; return done($q, $q->{stage} . ' ' . named()) }
  $q->{got} .= $bytes;
  if ($q->{a}{udp}) { return unless substr($q->{got}, 0, 2) eq $q->{id}; $q->{got} = substr $q->{got}, 2 }
  my $expect = $q->{a}{expect};
  if ($q->{got} =~ /$expect/s) { done($q, '') }
  elsif ($expect =~ /^\^HTTP/ && $q->{got} =~ m{^HTTP/1\.[01] ([45]\d\d)}) { done($q, "HTTP $1") }
  elsif ($n == 0 || $q->{a}{udp}) { done($q, $q->{got} eq '' ? 'answer closed' : 'answer wrong') }
  else { $q->{stage} = 'body' }
}
my $wake = now();
while (1) {
  my $at = now();
  push @out, sprintf('v %.2f %.2f', $wake, $at) if $at - $wake > 20;
  for my $a (@asks) { while ($a->{next} <= $at) { my $due = $a->{next}; $a->{next} += $a->{every}; ask($a, $due) } }
  for my $q (values %open) {
    if ($at >= $q->{until}) { done($q, $q->{stage} . ' timeout') }
    elsif ($q->{stage} eq 'connect' && $at >= $q->{connect}) { done($q, 'connect timeout') }
  }
  if (@out && $at - $told >= 100) { say_line(join "\n", @out); @out = (); $told = $at }
  if ($at - $checked >= 1000) { $checked = $at; exit 0 unless -d "/proc/$pod"; say_line(sprintf '. %.3f', $at) }
  my $next = $at + 50;
  for (@asks) { $next = $_->{next} if $_->{next} < $next }
  my ($r, $w) = ('', '');
  for my $q (values %open) { if ($q->{stage} eq 'connect') { vec($w, $q->{fd}, 1) = 1 } else { vec($r, $q->{fd}, 1) = 1 } }
  my $left = ($next - now()) / 1000;
  my $ready = select($r, $w, undef, $left > 0 ? $left : 0);
  $wake = $ready > 0 ? now() : $next;
  if ($ready > 0) {
    for my $q (values %open) {
      if ($q->{stage} eq 'connect') { writable($q) if vec $w, $q->{fd}, 1 } else { readable($q) if vec $r, $q->{fd}, 1 }
    }
  }
}
