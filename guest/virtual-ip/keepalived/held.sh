#!/bin/sh
# Prints the addresses that keepalived holds on this machine, one per line. Runs over SSH.
grep -lsx MASTER /run/keepalived-state-api-* | sed 's/.*-api-//'
