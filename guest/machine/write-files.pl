#!/usr/bin/perl
# Writes the files of standard input that differ from those on the machine, and prints their paths.
# Runs over SSH.
# In Perl, which every Debian has: in shell, each file would take several processes.
#
# Input: for each file a line "MODE SIZE PATH" and its bytes; at the end the line "end". New content
# is written to hidden files next to the old ones.
# These are flushed and renamed when all of them are written, so no file is ever half-written, and a
# full disk or a lost connection changes nothing.
use strict;
use warnings;
use Fcntl qw(:DEFAULT :mode);
use IO::Handle;

my (@pending, @changed, %directories, $complete);

sub fail { print STDERR "$_[0]\n"; exit 1 }

END { my $status = $?; unlink map { $_->{new} } @pending; $? = $status }

sub parent_directory { my ($path) = @_; $path =~ s{/[^/]*$}{}; return $path eq '' ? '/' : $path }

sub create_directory {
  my ($directory) = @_;
  return if -d $directory;
  create_directory(parent_directory($directory));
  mkdir($directory, 0755) or -d $directory or fail("$directory: $!");
}

# Is there a file with this mode and content, owned by root?
sub is_unchanged {
  my ($path, $mode, $content) = @_;
  my @stat = lstat $path;
  return 0 unless @stat && S_ISREG($stat[2]) && S_IMODE($stat[2]) == $mode
    && $stat[4] == 0 && $stat[5] == 0 && $stat[7] == length $content;

  open(my $file, '<:raw', $path) or return 0;
  local $/;
  return (<$file> // '') eq $content;
}

umask 0;
binmode STDIN;
while (defined(my $line = <STDIN>)) {
  if ($line eq "end\n") { $complete = 1; last }
  my ($mode, $size, $path) = $line =~ m{^([0-7]+) ([0-9]+) (/.*)\n$} or last;
  $mode = oct $mode;
  my $content = '';
  last unless $size == (read(STDIN, $content, $size) // -1);

  # The kubelet reads every file in its manifests directory, except for those with a leading dot.
  (my $new = $path) =~ s{([^/]*)$}{.$1.quorate-new};
  unlink $new;
  next if is_unchanged($path, $mode, $content);

  create_directory(parent_directory($path));
  sysopen(my $file, $new, O_WRONLY | O_CREAT | O_EXCL, $mode) or fail("$new: $!");
  push @pending, { new => $new, path => $path, file => $file };
  binmode $file;
  (print {$file} $content) && $file->flush && chown(0, 0, $file) or fail("$new: $!");
}

$complete or fail('the files did not arrive complete');

for (@pending) { $_->{file}->sync && close $_->{file} or fail("$_->{new}: $!") }
while (@pending) {
  my ($new, $path) = @{ $pending[0] }{qw(new path)};
  rename($new, $path) or fail("$path: $!");
  shift @pending;
  push @changed, $path;
  $directories{ parent_directory($path) } = 1;
}

for (sort keys %directories) {
  sysopen(my $directory, $_, O_RDONLY) or fail("$_: $!");
  $directory->sync or fail("$_: $!");
}

print map { "$_\n" } @changed;
