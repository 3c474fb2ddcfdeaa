#!/bin/sh
# Prints the Linux version, then each of these tools that the machine does not have, one per line.
: "${tools?}"

uname -r
for tool in $tools; do command -v "$tool" > /dev/null || echo "$tool"; done
