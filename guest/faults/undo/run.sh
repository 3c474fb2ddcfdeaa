#!/bin/sh
# Runs one action of the fault in a directory: prepare, inject, effect, undo or undone.
: "${dir:?}" "${action:?}"

if ! cd "$dir" 2>/dev/null; then
  # The timer of the fault removes the directory after it has verified that the fault is gone.
  case $action in undo | undone) echo 'the fault is gone'; exit 0 ;; esac
  echo "$dir is missing" >&2
  exit 1
fi

# One change at a time: the timer may revert the fault at the same time, and a preparation or
# injection continues here after quorate has lost its connection.
case $action in prepare | inject | undo) exec flock -o -w 180 lock sh fault.sh "$action" ;; esac
exec sh fault.sh "$action"
