#!/usr/bin/perl
# Measures how long the disk of a folder takes to store a record of the etcd log. Prints `latency` with the 99th percentile in microseconds.
# Writes like etcd: 2300 bytes, followed by fdatasync. Stops after 0.8 s or 300 records.
use strict;
use warnings;

my $folder = shift;
$folder =~ s{/[^/]*$}{} until -d $folder;
my $path = "$folder/.quorate-latency.$$";
open(my $file, '+>', $path) or exit 1;
unlink $path;
# System call numbers on amd64 and arm64. A minimal installation has no Time::HiRes.
my ($fdatasync, $clock_gettime) = `uname -m` =~ /^x86_64/ ? (75, 228) : (83, 113);
sub now {
  my $moment = "\0" x 16;
  syscall($clock_gettime, 1, $moment);
  my ($seconds, $nanoseconds) = unpack 'q q', $moment;
  return $seconds + $nanoseconds / 1e9;
}
my @took;
my $end = now() + 0.8;
while (@took < 300 && now() < $end) {
  my $started = now();
  defined syswrite($file, "\1" x 2300) or exit 1;
  syscall($fdatasync, fileno $file) == 0 or exit 1;
  push @took, now() - $started;
}
@took = sort { $a <=> $b } @took;
printf "latency %d\n", 1e6 * $took[ int(0.99 * (@took - 1) + 0.5) ];
