/* Gives open(2) of Linux the flags O_SHLOCK and O_EXLOCK of macOS. Linux uses neither bit. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

int open64(const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  int mode = va_arg(rest, int);
  va_end(rest);
  int file = syscall(SYS_openat, AT_FDCWD, path, flags & ~0x30, mode);
  if (file < 0 || !(flags & 0x30)) return file;
  if (flock(file, (flags & 0x20 ? LOCK_EX : LOCK_SH) | (flags & O_NONBLOCK ? LOCK_NB : 0)) == 0) return file;
  int reason = errno;
  close(file);
  errno = reason;
  return -1;
}
