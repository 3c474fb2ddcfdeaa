# Reports when an IPv4 address is added to this machine and removed from it. Arguments: the address,
# and the milliseconds between two reports of a machine without it, and with it.
use strict; use warnings; use Socket;

my $watched_address = inet_aton($ARGV[0]) or die "no address\n";
my $idle = $ARGV[1] // 500;
my $holding = $ARGV[2] // 50;
my $is_held = 0;
my $is_known = 0;
my $dumped = 0;
my $found;
my $since;
my $seq = 0;

# 16 is AF_NETLINK, and 0x10 subscribes to IPv4 address changes (RTMGRP_IPV4_IFADDR).
socket(my $netlink, 16, SOCK_RAW, 0) or die "netlink: $!\n";
bind($netlink, pack 'S S L L', 16, 0, 0, 0x10) or die "netlink: $!\n";

# Requests all IPv4 addresses (RTM_GETADDR).
sub dump_addresses {
  my $body = pack 'C C C C L', 2, 0, 0, 0, 0;
  my $head = pack 'L S S L L', 16 + length $body, 22, 0x301, ++$seq, 0;
  ($found, $since) = (0, undef);
  send $netlink, $head . $body, 0;
  $dumped = now();
}

# Reports a change. Takes whether the address is present, the time, and when it was added.
sub report_state {
  my ($is_present, $at, $from) = @_;
  return if $is_known && $is_present == $is_held;
  $is_held = $is_present; $is_known = 1;
  say_line(
    !$is_present ? sprintf('- %.3f', $at)
    : defined $from ? sprintf('+ %.3f %.0f', $at, $from)
    : sprintf('+ %.3f', $at)
  );
}

# Parses netlink messages. Type 3 is NLMSG_DONE, 20 is RTM_NEWADDR and 21 is RTM_DELADDR.
sub handle_messages {
  my ($bytes, $at) = @_;
  while (length $bytes >= 16) {
    my ($len, $type, undef, $message_seq) = unpack 'L S S L', $bytes;
    last if $len < 16;
    my $message = substr $bytes, 0, $len;
    $bytes = $len >= length $bytes ? '' : substr $bytes, ($len + 3) & ~3;

    # The dump is complete. The first one may find an address that was added long ago.
    if ($type == 3) {
      if ($message_seq == $seq) { report_state($found, $at, $found && !$is_known ? $since : undef) }
      next;
    }
    next unless $type == 20 || $type == 21;

    my ($rest, $address, $created_at) = (substr($message, 24), '', undef);
    while (length $rest >= 4) {
      my ($attr_length, $attr_type) = unpack 'S S', $rest;
      last if $attr_length < 4;
      my $value = substr $rest, 4, $attr_length - 4;
      $address = $value if $attr_type == 2 || ($attr_type == 1 && $address eq '');
      $created_at = (unpack 'L L L L', $value)[2] * 10 if $attr_type == 6;
      $rest = (($attr_length + 3) & ~3) >= length $rest ? '' : substr $rest, ($attr_length + 3) & ~3;
    }
    next unless $address eq $watched_address;
    if ($message_seq == $seq && $message_seq) { ($found, $since) = (1, $created_at) }
    elsif ($type == 20) { report_state(1, $at) }
    else { report_state(0, $at) }
  }
}

sub has_event { # within how many milliseconds
  my $in = ''; vec($in, fileno $netlink, 1) = 1;
  return select($in, undef, undef, $_[0] / 1000) > 0;
}

dump_addresses();
my $reported_at = now();
while (1) {
  my $wait = ($is_held ? $holding : $idle) - (now() - $reported_at);
  if (has_event($wait > 0 ? $wait : 0)) {
    my $at = now();
    my $from = recv $netlink, my $bytes, 65536, 0;
    # The kernel dropped events because they were not read in time: request all addresses.
    if (defined $from) { handle_messages($bytes, $at) } else { dump_addresses() }
  }

  my $at = now();
  # A report is true at its time only if no earlier event is unread.
  if ($at - $reported_at >= ($is_held ? $holding : $idle) && !has_event(0)) {
    $reported_at = $at;
    say_line(sprintf q(. %.3f %d), $at, $is_held) if $is_known
  }
  dump_addresses() if $at - $dumped >= 1000;
}
