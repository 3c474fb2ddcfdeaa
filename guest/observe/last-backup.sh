#!/bin/sh
# Prints the state of scheduled backups on this control plane:
#   since SECONDS     when they were configured
#   newest SECONDS    time of the newest backup that the last attempt has found or made; absent if
#                     there is none
#   proven SECONDS    when a backup was last restored as a test; absent if never
#   outcome ok        or the reason why the last attempt failed
# Parameter:
#   config            file with the settings
: "${config:?}"

echo "since $(stat -c %Y "$config")"
for name in newest proven; do
  time=$(
    sed -n 's/^\(.*-\)*\(.\{8\}\)T\(..\)\(..\)\(..\)Z.*/\2 \3:\4:\5/p' \
      /var/lib/quorate/$name-backup 2>/dev/null
  )
  [ -z "$time" ] || echo "$name $(date -u -d "$time" +%s)"
done

problem=/var/lib/quorate/backup-problem

# On a full disk, the file is empty.
if [ -e "$problem" ]; then
  echo "outcome $(grep -m 1 . "$problem" || echo 'the last backup failed; see journalctl -u quorate-backup')"
else
  echo 'outcome ok'
fi
