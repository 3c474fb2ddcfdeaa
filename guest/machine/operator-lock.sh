#!/bin/sh
# Locks this host for one operator, so that two of them do not change its cluster at the same time.
# Runs over SSH.
#   action         take, refresh, release, or check, which changes nothing
#   path           file of the lock; it holds the owner
#   stale_seconds  a lock that was not refreshed for this long may be taken: its owner died
#   computer       part of the owner that identifies its lock on its own computer. Another owner
#                  with the same one is dead
# Standard input is the owner, one line. Exits with 73 and prints the other owner when the host is
# locked by one.
: "${action:?}" "${path:?}" "${stale_seconds:?}" "${computer:?}"

umask 077
owner=$(cat)
directory=$(dirname "$path")

# A release may remove the directory while this script waits for it.
for try in 1 2 3; do
  [ "$action" != check ] || break
  # shellcheck disable=SC3013 # POSIX since 2024, and in the sh of Debian and Red Hat before
  mkdir -p "$directory" && command exec 9< "$directory" && flock -w 10 9 &&
    [ "$directory" -ef /proc/self/fd/9 ] && break
  [ "$try" != 3 ] || exit 1
done

holder=$(cat "$path" 2>/dev/null)
if [ -n "$holder" ] && [ "$holder" != "$owner" ]; then
  [ "$action" != release ] || exit 0
  case $holder in *"\"$computer\""*) holder_is_dead=1 ;; *) holder_is_dead= ;; esac
  age=$(($(date +%s) - $(stat -c %Y "$path" 2>/dev/null || echo 0)))

  # The time can be in the future, if the clock of this host was wrong and has been corrected.
  if [ "$action" = refresh ] ||
    { [ -z "$holder_is_dead" ] && [ "${age#-}" -lt "$stale_seconds" ]; }; then
    echo "$holder"
    exit 73
  fi
fi

if [ "$action" = release ]; then
  rm -f "$path"
  # Nothing stays on a host that quorate does not manage.
  [ -e /etc/quorate ] || rmdir "$directory" 2>/dev/null || true
elif [ "$action" != check ]; then
  # On refresh too: a host that was restarted has lost the file.
  echo "$owner" > "$path.new" && mv "$path.new" "$path"
fi
