# Reports when an IPv4 address is added to this machine and removed from it. Arguments: the address, and the milliseconds between two
# reports of a machine without it, and with it.
use strict; use warnings; use Socket;
my $want = inet_aton($ARGV[0]) or die "no address\n";
my $idle = $ARGV[1] // 500;
my $holding = $ARGV[2] // 50;
my $have = 0; my $known = 0; my $dumped = 0; my $found; my $since; my $seq = 0;
socket(my $s, 16, SOCK_RAW, 0) or die "netlink: $!\n";
bind($s, pack 'S S L L', 16, 0, 0, 0x10) or die "netlink: $!\n";
sub dump_addresses {
  my $body = pack 'C C C C L', 2, 0, 0, 0, 0;
  my $head = pack 'L S S L L', 16 + length $body, 22, 0x301, ++$seq, 0;
  ($found, $since) = (0, undef);
  send $s, $head . $body, 0;
  $dumped = now();
}
sub is { # here or gone, when, since when
  my ($here, $at, $from) = @_;
  return if $known && $here == $have;
  $have = $here; $known = 1;
  say_line(!$here ? sprintf('- %.3f', $at) : defined $from ? sprintf('+ %.3f %.0f', $at, $from) : sprintf('+ %.3f', $at));
}
sub hear {
  my ($bytes, $at) = @_;
  while (length $bytes >= 16) {
    my ($len, $type, undef, $mine) = unpack 'L S S L', $bytes;
    last if $len < 16;
    my $message = substr $bytes, 0, $len;
    $bytes = $len >= length $bytes ? '' : substr $bytes, ($len + 3) & ~3;
    if ($type == 3) { # The dump is complete. The first dump of a session may find an address that was added long ago.
      if ($mine == $seq) { is($found, $at, $found && !$known ? $since : undef) }
      next;
    }
    next unless $type == 20 || $type == 21;
    my ($rest, $address, $born) = (substr($message, 24), '', undef);
    while (length $rest >= 4) {
      my ($l, $t) = unpack 'S S', $rest;
      last if $l < 4;
      my $value = substr $rest, 4, $l - 4;
      $address = $value if $t == 2 || ($t == 1 && $address eq '');
      $born = (unpack 'L L L L', $value)[2] * 10 if $t == 6;
      $rest = (($l + 3) & ~3) >= length $rest ? '' : substr $rest, ($l + 3) & ~3;
    }
    next unless $address eq $want;
    if ($mine == $seq && $mine) { ($found, $since) = (1, $born) }
    elsif ($type == 20) { is(1, $at) }
    else { is(0, $at) }
  }
}
sub has_event { # within how many milliseconds
  my $in = ''; vec($in, fileno $s, 1) = 1;
  return select($in, undef, undef, $_[0] / 1000) > 0;
}
dump_addresses();
my $beat = now();
while (1) {
  my $wait = ($have ? $holding : $idle) - (now() - $beat);
  if (has_event($wait > 0 ? $wait : 0)) {
    my $at = now();
    my $from = recv $s, my $bytes, 65536, 0;
    # The kernel dropped events because they were not read in time: request all addresses.
    if (defined $from) { hear($bytes, $at) } else { dump_addresses() }
  }
  my $at = now();
  # A report is true at its time only if no earlier event is unread.
  if ($at - $beat >= ($have ? $holding : $idle) && !has_event(0)) { $beat = $at; say_line(sprintf q(. %.3f %d), $at, $have) if $known }
  dump_addresses() if $at - $dumped >= 1000;
}
