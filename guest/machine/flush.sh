#!/bin/sh
# Defines `flush PATH...`, which writes files and directories to disk. Part of other scripts.
# The `sync PATH` of uutils, as on Ubuntu 26.04, flushes all file systems, so it hangs on a stuck
# mount. `sync -d` need not store a file's mode, or a rename in a directory.

flush() {
  perl -MIO::Handle -e '
    for my $path (@ARGV) {
      my $file;
      open $file, "<", $path and $file->sync or die "$path: $!\n";
    }' -- "$@"
}
