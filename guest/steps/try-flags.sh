#!/bin/sh
# Prints why a control plane component rejects its new flags, or nothing. With --help, it parses
# them and exits. The binary exists only in the image, so this runs the executable of the running
# process. Runs over SSH after guest/faults/functions.sh.
#   program  its name
#   flags    its flags, one per line
: "${program:?}" "${flags?}"

pid=$(own_pids "$program" | head -n 1)
[ -n "$pid" ] || exit 0
set -f
IFS='
'
# shellcheck disable=SC2086 # one word for each line
timeout 20 "/proc/$pid/exe" $flags --help 2>&1 > /dev/null | sed -n 's/^Error: //p' | head -n 1
