# Common start of every sampler: a monotonic clock, and line output.
use strict; use warnings; use Socket; use POSIX ();

my $hires = eval { require Time::HiRes; Time::HiRes::clock_gettime(1); 1 };
my %clock_syscall = (x86_64 => 228, aarch64 => 113, riscv64 => 113, ppc64le => 246, s390x => 260);
my $clock_syscall = $clock_syscall{(POSIX::uname())[4]};
die "no monotonic clock\n" unless $hires || defined $clock_syscall;

# Milliseconds of the monotonic clock, which all processes of one kernel share.
sub now {
  return Time::HiRes::clock_gettime(1) * 1000 if $hires;
  my $spec = "\0" x 16;
  syscall($clock_syscall, 1, $spec);
  my ($seconds, $nanoseconds) = unpack 'q q', $spec;
  return $seconds * 1000 + $nanoseconds / 1e6;
}

# Exit when the reader has closed the pipe. SSH passes that on only for standard output, so a command
# of quorate also writes there once a second.
$SIG{PIPE} = 'DEFAULT';
my $stdout_due_at = 0;

sub say_line {
  defined(syswrite STDERR, "$_[0]\n") or exit 0;
  return if !$ENV{QUORATE_RUN} || now() < $stdout_due_at;

  $stdout_due_at = now() + 1000;
  defined(syswrite STDOUT, "\n") or exit 0;
}

say_line(sprintf 'hello %.3f', now());
