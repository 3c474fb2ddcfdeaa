#!/bin/sh
# Prints the state of scheduled backups on this control plane:
#   since SECONDS     when they were configured
#   newest SECONDS    time of the newest backup that the last attempt has found or made; absent if
#                     there is none
#   proven SECONDS    when a backup was last restored as a test; absent if never
#   vanished NAME     if the newest backup is gone from `own_folder`
#   outcome ok        or the reason why the last attempt failed
# Parameters:
#   config            file with the settings
#   own_folder        the default directory, if it is in use
: "${config:?}"

echo "since $(stat -c %Y "$config")"
for name in newest proven; do
  [ -e /var/lib/quorate/$name-backup ] || continue
  time=$(
    sed -n 's/^\(.*-\)*\(.\{8\}\)T\(..\)\(..\)\(..\)Z.*/\2 \3:\4:\5/p' \
      /var/lib/quorate/$name-backup 2>/dev/null
  )
  [ -z "$time" ] || echo "$name $(date -u -d "$time" +%s)"
done

# The last backup may have gone to a previous directory.
if [ -n "${own_folder:-}" ] && [ -e /var/lib/quorate/backup-mount ]; then
  read -r last_folder < /var/lib/quorate/backup-mount
  read -r name < /var/lib/quorate/newest-backup
  [ "$last_folder" != "$own_folder" ] || [ -e "$own_folder/$name" ] || echo "vanished $name"
fi

problem=/var/lib/quorate/backup-problem

# On a full disk, the file is empty.
if [ -e "$problem" ]; then
  echo "outcome $(grep -m 1 . "$problem" || echo 'the last backup failed; see journalctl -u quorate-backup')"
else
  echo 'outcome ok'
fi
