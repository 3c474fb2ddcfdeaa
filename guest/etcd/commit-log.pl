#!/usr/bin/perl
# Marks all entries in the write-ahead log of an etcd member as committed. A leader tells its
# followers that a write was acknowledged only with the next heartbeat. If the other members are
# lost before that, the log contains the write, but etcd would remove it when it starts as a cluster
# with one member. guest/etcd/recover.sh runs this script on a copy of the log.
# A member also applies committed entries while it writes them to its log, so after a crash its
# database can be ahead. etcd then does not start as a new cluster. Empty entries fill that gap.
#   ARGV  the directory `member`
# The log is a sequence of frames: length (7 bytes), padding (1 byte), then Record{1: type, 2: crc,
# 3: data}. Each CRC continues the previous one (etcd: wal/encoder.go).
use strict;
use warnings;

my ($entry_type, $state_type) = (2, 3);
my ($member) = @ARGV;

# A larger gap is no crash, but a damaged index.
my $largest_gap = 1_000_000;

# Reads a protobuf varint and advances the offset.
sub read_varint {
  my ($text, $offset) = @_;
  my ($value, $shift) = (0, 0);
  while (1) {
    my $byte = ord substr $$text, $$offset++, 1;
    $value |= ($byte & 127) << $shift;
    $shift += 7;
    return $value if $byte < 128;
  }
}

# Decodes a protobuf message of numbers and byte strings. The result is keyed by field number.
sub decode_fields {
  my ($text) = @_;
  my ($offset, %fields) = (0);
  while ($offset < length $text) {
    my $key = read_varint(\$text, \$offset);
    my $value = read_varint(\$text, \$offset);
    if (($key & 7) == 2) { ($value, $offset) = (substr($text, $offset, $value), $offset + $value) }
    $fields{$key >> 3} = $value;
  }
  return %fields;
}

sub encode_varint {
  my ($value) = @_;
  my $text = '';
  for (; $value > 127; $value >>= 7) { $text .= chr($value & 127 | 128) }
  return $text . chr $value;
}

# Encodes a protobuf message of numbers, which get the field numbers 1, 2 and so on.
sub encode_numbers {
  my $field = 0;
  return join '', map { chr(++$field << 3) . encode_varint($_ // 0) } @_;
}

# CRC-32C, with the Castagnoli polynomial.
my @table = map {
  my $crc = $_;
  $crc = $crc & 1 ? $crc >> 1 ^ 0x82f63b78 : $crc >> 1 for 1 .. 8;
  $crc
} 0 .. 255;

sub crc {
  my ($crc, $data) = @_;
  $crc ^= 0xffffffff;
  $crc = $table[($crc ^ $_) & 255] ^ $crc >> 8 for unpack 'C*', $data;
  return $crc ^ 0xffffffff;
}

# Returns the offset and the CRC at which a log file ends, and its last entry and HardState. It ends
# before a record that a crash has torn, as in etcd's own repair (etcd: wal/decoder.go).
sub read_log {
  my ($path) = @_;
  open my $file, '<:raw', $path or die "$path: $!\n";
  my $size = -s $file;

  my %log = (end => 0, crc => 0);
  while (read($file, my $head, 8) == 8) {
    my $length = unpack('Q<', $head);
    my $padding = $length >> 63 ? $length >> 56 & 7 : 0;
    $length &= (1 << 56) - 1;
    last if $length == 0 || tell($file) + $length + $padding > $size;
    read($file, my $frame, $length + $padding) // die "$path: $!\n";

    no warnings qw(substr uninitialized);
    my %record = decode_fields(substr $frame, 0, $length);

    # A sector that was not written has only zeros. The CRC of every record would take minutes.
    my $may_be_torn = $frame =~ /\A\0{8}/ || substr($frame, -8) eq "\0" x 8 ||
      index($frame, "\0" x 512) >= 0;
    last if $may_be_torn && (!$record{1} || crc($log{crc}, $record{3}) != $record{2});

    $log{$record{1}} = $record{3};
    @log{qw(end crc)} = (tell $file, $record{2} // 0);
  }

  return %log;
}

# Returns the value of a key in a page of the database, or below it (bbolt: internal/common/page.go).
# A page has a header of 16 bytes. Each element has 16 bytes, with the offset from there to its key.
sub find_value {
  my ($read_page, $page, $wanted, $depth) = @_;
  my ($flags, $count) = unpack 'x8 S< S<', $page;
  my $is_branch = $flags & 1;

  my $child;
  for my $element (map { 16 * $_ } 1 .. $count) {
    my ($offset, $key_size, $rest) =
      unpack "x$element " . ($is_branch ? 'L< L< Q<' : 'x4 L< L< L<'), $page;
    my $key = substr $page, $element + $offset, $key_size;
    if ($is_branch) {
      $child = $rest if $key le $wanted;
    } elsif ($key eq $wanted) {
      return substr $page, $element + $offset + $key_size, $rest;
    }
  }

  die "no key $wanted\n" unless $child && $depth < 8;
  return find_value($read_page, $read_page->($child), $wanted, $depth + 1);
}

# Returns the index of the last entry that the database contains. Dies if it is damaged.
sub read_applied_index {
  my ($path) = @_;
  use warnings FATAL => 'all';
  open my $file, '<:raw', $path or die "$path: $!\n";
  read $file, my $head, 28;
  my $page_size = unpack 'x24 L<', $head;

  # The pages of the root and of the bucket `meta` are far smaller than this.
  my $read_page = sub {
    seek $file, $_[0] * $page_size, 0;
    read $file, my $page, 1 << 18;
    return $page;
  };

  # The first two pages each have a root and a transaction. The newer one counts.
  my ($newest) = sort { $b->[1] <=> $a->[1] } map { [unpack 'x32 Q< x24 Q<', $read_page->($_)] } 0, 1;
  my $bucket = find_value($read_page, $read_page->($newest->[0]), 'meta', 0);

  # A small bucket has no page of its own.
  my ($root, $inline_page) = unpack 'Q< x8 a*', $bucket;
  my $page = $root ? $read_page->($root) : $inline_page;
  return scalar unpack 'Q>', find_value($read_page, $page, 'consistent_index', 0);
}

opendir my $directory, "$member/wal" or die "$member/wal: $!\n";
my @paths = map { "$member/wal/$_" } sort grep { /\.wal$/ } readdir $directory;
my $path = $paths[-1] // die "no log in $member/wal\n";
my %log = read_log($path);
exit 0 unless $log{$state_type};

# A file that etcd has just begun has no entry yet.
$log{$entry_type} //= { read_log($paths[-2]) }->{$entry_type} if @paths > 1;

my %state = decode_fields($log{$state_type});
my %entry = decode_fields($log{$entry_type} // '');
my ($term, $vote, $committed) = map { $_ // 0 } @state{1, 2, 3};

# After a snapshot from the leader, the last entry is older than the committed index.
my ($last) = sort { $b <=> $a } $committed, $entry{3} // 0;
($term, $vote) = ($entry{2}, 0) if ($entry{2} // 0) > $term;

# etcd reports a database that cannot be read, with a better reason.
my $applied = eval { read_applied_index("$member/snap/db") } // 0;
$applied = $last if $applied < $last || $applied > $last + $largest_gap;
exit 0 if $applied == $committed;

open my $file, '+<:raw', $path or die "$path: $!\n";
truncate $file, $log{end} and seek $file, $log{end}, 0 or die "$path: $!\n";

sub append_record {
  my ($type, $data) = @_;
  $log{crc} = crc($log{crc}, $data);
  my $record = encode_numbers($type, $log{crc}) . chr(26) . encode_varint(length $data) . $data;
  my $padding = -length($record) % 8;
  print $file pack('Q<', length($record) | ($padding ? (128 | $padding) << 56 : 0)),
    $record, "\0" x $padding;
}

# Entry{1: type, 2: term, 3: index} and HardState{1: term, 2: vote, 3: commit}.
append_record($entry_type, encode_numbers(0, $term, $_)) for $last + 1 .. $applied;
append_record($state_type, encode_numbers($term, $vote, $applied));
close $file or die "$path: $!\n";
