#!/usr/bin/perl
# Marks all entries in the write-ahead log of an etcd member as committed. A leader tells its
# followers that a write was acknowledged only with the next heartbeat. If the other members are
# lost before that, the log contains the write, but etcd would remove it when it starts as a cluster
# with one member. guest/etcd/recover.sh runs this script on a copy of the log.
#   ARGV  directory with the *.wal files
# The log is a sequence of frames: length (7 bytes), padding (1 byte), then Record{1: type, 2: crc,
# 3: data}. Each CRC continues the previous one (etcd: wal/encoder.go).
use strict;
use warnings;

my ($entry_type, $state_type) = (2, 3);
my $file = (sort glob "$ARGV[0]/*.wal")[-1] or die "no log in $ARGV[0]\n";
open my $log, '+<:raw', $file or die "$file: $!\n";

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

my ($end, $last_crc, $previous_crc, %hard_state, %last_entry) = (0, 0, 0);
my $data = '';
while (read($log, my $head, 8) == 8) {
  my $length = unpack('Q<', $head);
  last if $length == 0;
  my $padding = $length >> 63 ? $length >> 56 & 7 : 0;
  $length &= (1 << 56) - 1;
  last unless read($log, my $frame, $length + $padding) == $length + $padding;

  my %record = decode_fields(substr $frame, 0, $length);
  ($previous_crc, $last_crc, $data) = ($last_crc, $record{2} // 0, $record{3} // '');
  %hard_state = decode_fields($data) if $record{1} == $state_type;
  %last_entry = decode_fields($data) if $record{1} == $entry_type;
  $end = tell $log;
}

exit 0 unless %last_entry && %hard_state && $last_entry{3} > ($hard_state{3} // 0);

# The last record is incomplete. etcd repairs the log by itself, and uses only committed entries.
exit 0 if crc($previous_crc, $data) != $last_crc;

# Append a HardState record with the same term and vote that commits the last entry.
my $committed = chr(8) . encode_varint($hard_state{1} // 0)
  . chr(16) . encode_varint($hard_state{2} // 0)
  . chr(24) . encode_varint($last_entry{3});
my $record = chr(8) . encode_varint($state_type)
  . chr(16) . encode_varint(crc($last_crc, $committed))
  . chr(26) . encode_varint(length $committed) . $committed;
my $padding = -length($record) % 8;

seek $log, $end, 0;
print $log pack('Q<', length($record) | ($padding ? (128 | $padding) << 56 : 0)),
  $record, "\0" x $padding;
close $log or die "$file: $!\n";
