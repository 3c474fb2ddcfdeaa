#!/bin/sh
# Connects standard input and output to the Unix socket $path, until either side ends.
: "${path:?}"

# shellcheck disable=SC2016 # Perl
exec perl -MIO::Socket::UNIX -e '
  my $socket = IO::Socket::UNIX->new(shift) or exit 1;
  sub copy { my ($from, $to) = @_; $to->autoflush; while (sysread $from, my $bytes, 65536) { print $to $bytes or last } shutdown $socket, 2 }
  if (my $pid = fork) { copy($socket, \*STDOUT); kill "KILL", $pid } else { copy(\*STDIN, $socket) }' "$path"
