#!/usr/bin/perl
# Increases the revision of an etcd database, without a change of its data, members or log.
# guest/etcd/recover.sh runs this script on a copy that no etcd uses.
# `etcdutl snapshot restore --bump-revision` would do the same, but with a new cluster ID: then
# previous members that return would not learn that they were removed, and could continue the
# previous cluster among themselves.
#   ARGV  the database, its last revision, which was compacted before, and the new one
# When etcd starts, its revision is at least that of the last compaction (etcd:
# storage/mvcc/kvstore.go, restore). The database has it twice, as a key and a value without a byte
# in between: scheduledCompactRev and finishedCompactRev, then the revision with 8 bytes, `_` and 8
# zero bytes. Pages have no checksum. Previous versions of a page are free, so changing them has no
# effect.
use strict;
use warnings;

my ($path, $last, $new) = @ARGV;
my $tail = '_' . "\0" x 8;
my ($from, $to) = map { pack('Q>', $_) . $tail } $last, $new;
my @names = qw(scheduledCompactRev finishedCompactRev);
my $longest = 64;

open my $file, '+<:raw', $path or die "$path: $!\n";
my ($text, $begin, %changed) = ('', 0);
while (read $file, $text, 1 << 20, length $text) {
  for my $name (@names) {
    my $offset = -1;
    while (($offset = index $text, $name . $from, $offset + 1) >= 0) {
      my $next = tell $file;
      seek $file, $begin + $offset + length $name, 0;
      print $file $to;
      seek $file, $next, 0;
      $changed{$name} = 1;
    }
  }

  # An entry can begin in this part and end in the next one.
  my $consumed = length($text) > $longest ? length($text) - $longest : 0;
  substr $text, 0, $consumed, '';
  $begin += $consumed;
}

close $file or die "$path: $!\n";
die "$path does not contain the compacted revision $last\n" if keys %changed < @names;
