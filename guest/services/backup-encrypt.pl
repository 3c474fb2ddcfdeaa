#!/usr/bin/perl
# Written by quorate. Encrypts standard input like `age -r KEY...`, on a host that has no age. The
# arguments are the public keys. The format is age-encryption.org/v1 with X25519 recipients.
#
# openssl does X25519 and SHA-256. Its commands offer no ChaCha20-Poly1305, and take other keys only
# as arguments, where every user could read them. So the cipher of RFC 8439 is written out here.
# The current directory must be private: it briefly holds a secret key.
use strict;
use warnings;
use integer;
use IPC::Open3;

# Runs openssl with a short input, and returns its output.
sub openssl {
  my ($input, @arguments) = @_;
  my $pid = open3(my $to, my $from, '>&STDERR', 'openssl', @arguments);
  print {$to} $input;
  close $to;
  my $output = do { local $/; <$from> };
  waitpid $pid, 0;
  die "openssl $arguments[0] failed\n" if $?;
  return $output;
}

sub random_bytes {
  my ($count) = @_;
  my $bytes = openssl('', 'rand', $count);
  return length $bytes == $count ? $bytes : die "openssl gave no random bytes\n";
}

sub sha256 { return openssl($_[0], qw(dgst -sha256 -binary)) }

sub hmac {
  my ($key, $message) = @_;
  return sha256(($key ^ ("\x5c" x 64)) . sha256(($key ^ ("\x36" x 64)) . $message));
}

sub hkdf {
  my ($secret, $salt, $info) = @_;
  return hmac(hmac($salt, $secret), "$info\x01");
}

sub base64 { return openssl($_[0], qw(base64 -A)) =~ tr/=\n//dr }

# The rounds of ChaCha20 are generated as plain statements, which is several times faster than loops.
my $quarter_round = join '', map { sprintf '$x%s = $x%1$s + $x%s & 0xffffffff; $x%s ^= $x%1$s; $x%3$s = $x%3$s << %d & 0xffffffff | $x%3$s >> 32 - %4$d;', @$_ }
  [qw(A B D 16)], [qw(C D B 12)], [qw(A B D 8)], [qw(C D B 7)];
my $double_round = '';
for my $words ([0, 4, 8, 12], [1, 5, 9, 13], [2, 6, 10, 14], [3, 7, 11, 15], [0, 5, 10, 15], [1, 6, 11, 12], [2, 7, 8, 13], [3, 4, 9, 14]) {
  $double_round .= $quarter_round =~ s/([A-D])/$words->[ord($1) - ord 'A']/ger;
}

my $variables = join ',', map { "\$x$_" } 0 .. 15;
my $sums = join ',', map { "\$x$_ + \$_[$_]" } 0 .. 15;
my $chacha20_block = eval "sub { my ($variables) = \@_; @{[$double_round x 10]} pack 'V16', $sums }" or die $@;

# Numbers modulo 2^130 - 5 are five limbs of 26 bits, so that products fit in 64 bits.
my $limb = 0x3ffffff;

sub to_limbs {
  my ($low, $high) = unpack 'q<2', $_[0];
  return ($low & $limb, $low >> 26 & $limb, $low >> 52 & 0xfff | ($high & 0x3fff) << 12, $high >> 14 & $limb, $high >> 40 & 0xffffff);
}

# The length of the message is a multiple of 16.
sub poly1305 {
  my ($key, $message) = @_;
  my ($r0, $r1, $r2, $r3, $r4) = to_limbs(substr($key, 0, 16) & pack 'V4', 0x0fffffff, (0x0ffffffc) x 3);
  my ($s1, $s2, $s3, $s4) = map { 5 * $_ } $r1, $r2, $r3, $r4;

  my @sum = (0) x 5;
  for my $block (unpack '(a16)*', $message) {
    my ($h0, $h1, $h2, $h3, $h4) = to_limbs($block);
    $h0 += $sum[0], $h1 += $sum[1], $h2 += $sum[2], $h3 += $sum[3], $h4 += $sum[4] + (1 << 24);

    my $d0 = $h0 * $r0 + $h1 * $s4 + $h2 * $s3 + $h3 * $s2 + $h4 * $s1;
    my $d1 = $h0 * $r1 + $h1 * $r0 + $h2 * $s4 + $h3 * $s3 + $h4 * $s2 + ($d0 >> 26);
    my $d2 = $h0 * $r2 + $h1 * $r1 + $h2 * $r0 + $h3 * $s4 + $h4 * $s3 + ($d1 >> 26);
    my $d3 = $h0 * $r3 + $h1 * $r2 + $h2 * $r1 + $h3 * $r0 + $h4 * $s4 + ($d2 >> 26);
    my $d4 = $h0 * $r4 + $h1 * $r3 + $h2 * $r2 + $h3 * $r1 + $h4 * $r0 + ($d3 >> 26);
    $d0 = ($d0 & $limb) + 5 * ($d4 >> 26);
    @sum = ($d0 & $limb, ($d1 & $limb) + ($d0 >> 26), $d2 & $limb, $d3 & $limb, $d4 & $limb);
  }

  # If the sum plus 5 reaches 2^130, the prime is subtracted. Only the low 128 bits count, so that adds 5.
  my $carry = 5;
  $carry = ($carry + $_) >> 26 for @sum;
  $carry *= 5;

  my @pad = to_limbs(substr $key, 16, 16);
  my $bits = '';
  for my $i (0 .. 4) {
    $carry += $sum[$i] + $pad[$i];
    $bits .= unpack 'b26', pack 'V', $carry;
    $carry >>= 26;
  }

  return pack 'b128', $bits;
}

# ChaCha20-Poly1305 without additional data.
sub seal {
  my ($key, $nonce, $plain) = @_;
  my @start = unpack 'V12', "expand 32-byte k$key";
  my @end = unpack 'V3', $nonce;
  my $length = length $plain;

  my $stream = join '', map { $chacha20_block->(@start, $_, @end) } 0 .. ($length + 63) / 64;
  my $sealed = $plain ^ substr $stream, 64, $length;
  return $sealed . poly1305($stream, pack 'a* x!16 Q<2', $sealed, 0, $length);
}

# Decodes the Bech32 (BIP 173) of an X25519 key. Its checksum finds a typing error.
sub parse_recipient {
  my ($text) = @_;
  my $alphabet = 'qpzry9x8gf2tvdw0s3jn54khce6mua7l';
  my ($data) = $text =~ /^age1([$alphabet]{58})\z/ or die "$text is no X25519 key; for other kinds, install age\n";
  my @values = map { index $alphabet, $_ } split //, $data;

  my @generator = (0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3);
  my $checksum = 1;
  for my $value (3, 3, 3, 0, 1, 7, 5, @values) {
    my $top = $checksum >> 25;
    $checksum = ($checksum & 0x1ffffff) << 5 ^ $value;
    $checksum ^= $generator[$_] * ($top >> $_ & 1) for 0 .. 4;
  }
  die "$text has a wrong checksum\n" if $checksum != 1;

  return pack 'B256', join '', map { sprintf '%05b', $_ } @values;
}

sub wrap_file_key {
  my ($file_key, $recipient) = @_;
  my $secret = "ephemeral.$$.pem";
  openssl('', qw(genpkey -algorithm X25519 -out), $secret);

  # In DER, a public key is a constant prefix and its 32 bytes.
  my ($prefix, $share) = unpack 'a12 a32', openssl('', qw(pkey -pubout -outform DER -in), $secret);
  my $shared = openssl($prefix . $recipient, qw(pkeyutl -derive -peerform DER -peerkey /dev/stdin -inkey), $secret);
  unlink $secret or die "cannot delete $secret: $!\n";
  die "openssl gave no shared secret\n" if length $shared != 32;

  my $key = hkdf($shared, $share . $recipient, 'age-encryption.org/v1/X25519');
  return '-> X25519 ' . base64($share) . "\n" . base64(seal($key, "\0" x 12, $file_key)) . "\n";
}

sub read_chunk {
  defined read(STDIN, my $chunk, 65536) or die "cannot read: $!\n";
  return $chunk;
}

my @recipients = map { parse_recipient($_) } @ARGV or die "no public key was given\n";
my $file_key = random_bytes(16);
my $nonce = random_bytes(16);
my $header = join '', "age-encryption.org/v1\n", (map { wrap_file_key($file_key, $_) } @recipients), '---';

binmode $_ for *STDIN, *STDOUT;
print $header, ' ', base64(hmac(hkdf($file_key, '', 'header'), $header)), "\n", $nonce;

my $payload_key = hkdf($file_key, $nonce, 'payload');
my $chunk = read_chunk();
for (my $index = 0; ; $index++) {
  my $next = read_chunk();
  my $is_last = $next eq '' ? 1 : 0;
  print seal($payload_key, pack('x3 Q> C', $index, $is_last), $chunk) or die "cannot write: $!\n";
  last if $is_last;
  $chunk = $next;
}

close STDOUT or die "cannot write: $!\n";
