# Sends requests at fixed intervals and reports each response. Arguments: a PID, then the requests.
# The sampler exits when that process does.
use strict; use warnings; use Socket;
use Errno qw(EINPROGRESS EAGAIN EINTR);

my $pod = shift @ARGV;
my @targets = map {
  my ($key, $every, $proto, $ip, $port, $send, $expect) = split /,/, $_, -1;
  my $to = $ip =~ /:/
    ? pack_sockaddr_in6($port, Socket::inet_pton(AF_INET6, $ip))
    : pack_sockaddr_in($port, inet_aton($ip));
  { key => $key, every => $every, udp => $proto eq 'udp', to => $to, bytes => pack('H*', $send),
    expect => pack('H*', $expect) }
} @ARGV;

my $start = now();
my $i = 0;
$_->{next} = $start + $_->{every} * ($i++ / @targets) for @targets;

my %open;
my $number = int rand 60000;
my @out;
my $flushed_at = now();
my $checked_at = now();

# Records the result of a request. The failure is '' if it succeeded.
sub finish {
  my ($request, $failure) = @_;
  my $at = now();

  # The network ends with the pod, which is no failure of the Service.
  if ($failure && !-d "/proc/$pod") { say_line(join "\n", @out) if @out; exit 0 }
  push @out,
    sprintf('s %s %.2f %.2f %s', $request->{key}, $request->{due}, $at - $request->{due}, $failure);
  if ($request->{sock}) { delete $open{fileno $request->{sock}}; close $request->{sock} }
}

sub describe_errno {
  my $errno = $! + 0;
  return 'refused' if $errno == Errno::ECONNREFUSED();
  return 'reset' if $errno == Errno::ECONNRESET() || $errno == Errno::EPIPE();
  return 'no route' if $errno == Errno::EHOSTUNREACH() || $errno == Errno::ENETUNREACH();
  return 'timeout' if $errno == Errno::ETIMEDOUT();
  return "error $errno";
}

sub start_request {
  my ($target, $due) = @_;
  my %request = (
    key => $target->{key}, due => $due, a => $target, stage => 'connect', got => '',
    until => $due + 2000, connect => now() + 500
  );
  my $type = $target->{udp} ? SOCK_DGRAM : SOCK_STREAM;
  socket(my $socket, sockaddr_family($target->{to}), $type | 04000, 0)
    or return finish(\%request, 'connect ' . describe_errno());
  my $ok = connect $socket, $target->{to};
  my $errno = $! + 0;
  $request{sock} = $socket; $request{fd} = fileno $socket; $open{$request{fd}} = \%request;

  if ($target->{udp}) {
    $request{id} = pack 'n', $number++ % 65536;
    $request{until} = $due + 1000;
    my $sent = $ok && send $socket, $request{id} . substr($target->{bytes}, 2), 0;
    return finish(\%request, 'send ' . describe_errno()) unless $sent;
    $request{stage} = 'answer';
  } elsif (!$ok && $errno != EINPROGRESS) {
    $! = $errno;
    finish(\%request, 'connect ' . describe_errno())
  }
}

sub on_writable {
  my ($request) = @_;
  my $errno = unpack 'i', getsockopt($request->{sock}, SOL_SOCKET, SO_ERROR);
  if ($errno) { $! = $errno; return finish($request, 'connect ' . describe_errno()) }

  # With nothing to send, an established connection counts as success.
  return finish($request, '') if $request->{a}{bytes} eq '';
  $request->{stage} = 'answer';
  my $size = syswrite $request->{sock}, $request->{a}{bytes};
  finish($request, 'send ' . describe_errno()) unless defined $size;
}

sub on_readable {
  my ($request) = @_;
  my $size = sysread $request->{sock}, my $bytes, 4096;
  if (!defined $size) {
    return if $! == EAGAIN || $! == EINTR;
    return finish($request, $request->{stage} . ' ' . describe_errno())
  }

  $request->{got} .= $bytes;
  if ($request->{a}{udp}) {
    return unless substr($request->{got}, 0, 2) eq $request->{id};
    $request->{got} = substr $request->{got}, 2
  }
  my $expect = $request->{a}{expect};
  if ($request->{got} =~ /$expect/s) { finish($request, '') }
  elsif ($expect =~ /^\^HTTP/ && $request->{got} =~ m{^HTTP/1\.[01] ([45]\d\d)}) {
    finish($request, "HTTP $1")
  }
  elsif ($size == 0 || $request->{a}{udp}) {
    finish($request, $request->{got} eq '' ? 'answer closed' : 'answer wrong')
  }
  else { $request->{stage} = 'body' }
}

my $wake = now();
while (1) {
  my $at = now();
  push @out, sprintf('v %.2f %.2f', $wake, $at) if $at - $wake > 20;
  for my $target (@targets) {
    while ($target->{next} <= $at) {
      my $due = $target->{next};
      $target->{next} += $target->{every};
      start_request($target, $due)
    }
  }
  for my $request (values %open) {
    if ($at >= $request->{until}) { finish($request, $request->{stage} . ' timeout') }
    elsif ($request->{stage} eq 'connect' && $at >= $request->{connect}) {
      finish($request, 'connect timeout')
    }
  }

  if (@out && $at - $flushed_at >= 100) { say_line(join "\n", @out); @out = (); $flushed_at = $at }
  if ($at - $checked_at >= 1000) {
    $checked_at = $at;
    exit 0 unless -d "/proc/$pod";
    say_line(sprintf '. %.3f', $at)
  }

  my $next = $at + 50;
  for (@targets) { $next = $_->{next} if $_->{next} < $next }
  my ($read_set, $write_set) = ('', '');
  for my $request (values %open) {
    if ($request->{stage} eq 'connect') { vec($write_set, $request->{fd}, 1) = 1 }
    else { vec($read_set, $request->{fd}, 1) = 1 }
  }

  my $timeout = ($next - now()) / 1000;
  my $ready = select($read_set, $write_set, undef, $timeout > 0 ? $timeout : 0);
  $wake = $ready > 0 ? now() : $next;
  if ($ready > 0) {
    for my $request (values %open) {
      if ($request->{stage} eq 'connect') {
        on_writable($request) if vec $write_set, $request->{fd}, 1
      }
      else { on_readable($request) if vec $read_set, $request->{fd}, 1 }
    }
  }
}
