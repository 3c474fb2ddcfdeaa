#!/bin/sh
# Prints the version of Linux, then each of these programs that the machine does not have, one per line.
: "${tools?}"
uname -r
for tool in $tools; do command -v "$tool" > /dev/null || echo "$tool"; done
