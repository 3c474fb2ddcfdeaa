#!/usr/bin/perl
# Measures how long the disk of a directory takes to store a record of the etcd log. Prints
# `latency` with the 99th percentile in microseconds.
# Writes like etcd: 2300 bytes, followed by fdatasync. Stops after 0.8 s or 300 records.
use strict;
use warnings;

my $directory = shift;
$directory =~ s{/[^/]*$}{} until -d $directory;
my $path = "$directory/.quorate-latency.$$";
open(my $file, '+>', $path) or exit 1;
unlink $path;

# System call numbers on amd64 and arm64. A minimal installation has no Time::HiRes.
my ($fdatasync, $clock_gettime) = `uname -m` =~ /^x86_64/ ? (75, 228) : (83, 113);

sub now {
  my $timespec = "\0" x 16;
  syscall($clock_gettime, 1, $timespec);
  my ($seconds, $nanoseconds) = unpack 'q q', $timespec;
  return $seconds + $nanoseconds / 1e9;
}

my @durations;
my $deadline = now() + 0.8;
while (@durations < 300 && now() < $deadline) {
  my $started = now();
  defined syswrite($file, "\1" x 2300) or exit 1;
  syscall($fdatasync, fileno $file) == 0 or exit 1;
  push @durations, now() - $started;
}

@durations = sort { $a <=> $b } @durations;
printf "latency %d\n", 1e6 * $durations[ int(0.99 * (@durations - 1) + 0.5) ];
