#!/usr/bin/perl
# Prints the process that holds a lock of apt, dpkg, dnf or rpm, or nothing. Takes no lock itself.
# Runs before packages change, and while quorate waits. The lines are:
#   its name, without the arguments, which can contain a password
#   its id, and those of its descendants
#   a number that changes while they work
use strict;
use warnings;
use Fcntl qw(F_GETLK F_WRLCK);

my @locked_files = qw(
  /var/lib/dpkg/lock-frontend /var/lib/dpkg/lock /var/lib/apt/lists/lock
  /var/cache/apt/archives/lock /var/lib/rpm/.rpm.lock
);
my @pid_files = qw(
  /var/lib/dnf/rpmdb_lock.pid /var/cache/dnf/metadata_lock.pid /var/cache/dnf/download_lock.pid
);

# struct flock of 64-bit Linux: type, whence, start, length, pid.
my $flock_layout = 's s x4 q q i x4';

sub read_file {
  open(my $file, '<', shift) or return '';
  local $/;
  return <$file> // '';
}

sub find_lock_owner {
  open(my $file, '<', shift) or return;
  my $lock = pack($flock_layout, F_WRLCK, 0, 0, 0, 0);
  fcntl($file, F_GETLK, $lock) or return;
  return (unpack($flock_layout, $lock))[4];
}

my @owners = map { find_lock_owner($_) } @locked_files;
push @owners, map { read_file($_) =~ /^(\d+)/ } @pid_files;
my ($holder) = grep { -e "/proc/$_" } @owners;
exit 0 unless $holder;

my (%names, %children, %cpu_seconds);
opendir(my $processes, '/proc') or die "/proc: $!";
for my $pid (grep { /^\d+$/ } readdir $processes) {
  my ($name, $rest) = read_file("/proc/$pid/stat") =~ /\((.*)\) (.*)/s or next;
  my ($parent, $user_ticks, $system_ticks) = (split ' ', $rest)[1, 11, 12];

  $names{$pid} = $name =~ s/[^ -~]/?/gr;
  push @{ $children{$parent} }, $pid;
  # Whole seconds, because apt also polls while it waits.
  $cpu_seconds{$pid} = int(($user_ticks + $system_ticks) / 100);
}
exit 0 unless exists $names{$holder};

sub list_tree {
  my $pid = shift;
  return ($pid, map { list_tree($_) } @{ $children{$pid} // [] });
}

my @tree = list_tree($holder);
my $activity = 0;
for my $pid (@tree) {
  $activity += $_ for $cpu_seconds{$pid}, read_file("/proc/$pid/io") =~ /^[rw]char: (\d+)/mg;
}

print "$names{$holder}\n@tree\n$activity\n";
