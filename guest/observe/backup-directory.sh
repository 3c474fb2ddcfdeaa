#!/bin/sh
# Tests the directory of the scheduled backups. Runs over SSH and changes nothing. Prints the lines
# of guest/services/backup-directory.sh, `vanished NAME` if the newest backup is gone, and `end`
# unless the directory hangs.
#   config   file with the settings
#   folder   the directory
#   record   file with the directory of the last backup, and its mount point
#   tester   text of guest/services/backup-directory.sh, which may not be installed yet
#   seconds  timeout
: "${config:?}" "${folder:?}" "${record:?}" "${tester:?}" "${seconds:?}"

newest=/var/lib/quorate/newest-backup

# The last backup may have gone to a previous directory.
is_same_directory() {
  if [ -e "$record" ]; then
    [ "$(head -n 1 "$record")" = "$folder" ]
  else
    [ -n "$(find "$newest" -newer "$config")" ]
  fi
}

# Another control plane may have replaced the backup with a later one.
report_vanished() {
  [ -s "$newest" ] && is_same_directory || return 0

  name=$(cat "$newest")
  timeout -s KILL "$((seconds + 1))" find "$folder/" -maxdepth 1 \
    -name "${name%-*-*}-????????T??????Z-*.tar.gz.age" -printf '%f\n' |
    LC_ALL=C awk -v name="$name" '$0 >= name { found = 1 } END { if (!found) print "vanished", name }'
}

# A process that hangs in a share may survive SIGKILL. So nothing waits for it, and its lock keeps
# later checks from adding more of them.
{
  {
    timeout -s KILL "$((seconds + 1))" flock "$config" sh -c "$tester" sh "$folder" "$record"
    [ $? -le 1 ] && report_vanished && echo end
  } &
} </dev/null 2>/dev/null | timeout "$seconds" cat
exit 0
