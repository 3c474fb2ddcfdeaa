#!/bin/sh
# Prints whether the directory of the local volumes is "missing", "open" to other users, or
# "closed". Its owner and its group keep their access. Runs over SSH.
#   directory
#   command    show, or close
: "${directory:?}" "${command:?}"

if [ "$command" = close ]; then
  (umask 022 && mkdir -p -- "$directory") && chmod o= -- "$directory" || exit
fi

if [ ! -e "$directory" ]; then
  echo missing
else
  mode=$(stat -L -c %a -- "$directory") || exit
  case $mode in *0) echo closed ;; *) echo open ;; esac
fi
