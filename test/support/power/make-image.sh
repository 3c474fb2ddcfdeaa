#!/bin/sh
# Assembles an image with what Debian's slim image has of Perl. Needs root, mmdebstrap and umoci.
#   $1   an empty directory. It receives the OCI archive perl.tar
set -eu
. "$(dirname "$0")/../image-functions.sh"
cd "$1"
unpack perl-base

begin perl perl
copy perl /usr/bin/perl "/usr/lib/$(uname -m)-linux-gnu/perl-base"
finish perl

rm -rf debian
