#!/bin/sh
# Describes the directories of local volumes. Changes nothing. Runs over SSH.
#   directory  where the provisioner creates volumes; prints "entry PATH" for each of them
#   paths      directories, one per line. For each that exists, prints: "volume", KiB or "-", KiB of
#              its file system and the free part of it, the times of its birth (0 if unknown) and
#              last change in seconds, "empty" or "used", and its path
#   seconds    how long all sizes may take together; 0 = no sizes
: "${directory:?}" "${paths?}" "${seconds:?}"

for path in "$directory"/pvc-*_*_*; do
  if [ -d "$path" ] && [ ! -L "$path" ]; then printf 'entry %s\n' "$path"; fi
done

deadline=$(($(date +%s) + seconds))
printf '%s\n' "$paths" | while IFS= read -r path; do
  [ -e "$path" ] || continue

  size=-
  left=$((deadline - $(date +%s)))
  if [ "$left" -gt 0 ] && usage=$(timeout "$left" du -skx -- "$path"); then
    size=${usage%%[!0-9]*}
  fi

  content=used
  [ -z "$(find "$path/" -maxdepth 0 -empty 2>/dev/null)" ] || content=empty
  disk=$(df -Pk -- "$path" | awk 'NR == 2 { print $(NF - 4), $(NF - 2) }')
  times=$(stat -L -c '%W %Y' -- "$path") || exit
  printf '%s\n' "volume $size ${disk:-0 0} $times $content $path"
done
