#!/bin/sh
# Written by quorate. Tests whether a directory is fit for backups, and writes nothing. Started by
# backup.sh and by `quorate check`, both with a timeout, because a share can hang.
#   $1  the directory
#   $2  file with two lines: the directory of the last backup, and its mount point
# If it is fit, prints `mount MOUNT-POINT`. Otherwise exits with 1, and prints:
#   fault TEXT      what is wrong
#   repair COMMAND  if a command repairs it
#   undeclared      if only the last backup shows that a mount is missing
#   absent          if the directory does not exist, although no mount is missing
folder=${1:?} record=${2:?}
export LC_ALL=C

# fail TEXT [LINE]
fail() {
  printf 'fault %s\n%s\n' "$1" "${2:-}"
  exit 1
}

quote() {
  case $1 in
    *[!A-Za-z0-9_./-]*) printf '"%s"' "$(printf %s "$1" | sed 's/["$`\\]/\\&/g')" ;;
    *) printf %s "$1" ;;
  esac
}

# An automount point counts only while its share is mounted on top of it.
is_mounted() { findmnt --noheadings --output FSTYPE --mountpoint "$1" | grep -qv '^autofs'; }

is_enabled() { systemctl is-enabled "$1" 2>/dev/null | grep -q '^enabled'; }

# print_mount_command PATH: prints nothing if neither /etc/fstab nor a unit mounts something there.
print_mount_command() {
  if findmnt --fstab --mountpoint "$1" >/dev/null 2>&1; then
    printf 'mount %s' "$(quote "$1")"
    return
  fi

  unit=$(systemd-escape --path "$1" 2>/dev/null) || return 0
  if is_enabled "$unit.mount" || is_enabled "$unit.automount" || was_mounted_by "$1" "$unit"; then
    printf 'systemctl start %s' "$(quote "$1")"
  fi
}

# was_mounted_by PATH UNIT
was_mounted_by() {
  [ "$1" = "$last_mount" ] &&
    systemctl is-enabled "$2.mount" 2>/dev/null | grep -qE '^(static|disabled|linked)'
}

last_folder='' last_mount=''
[ ! -e "$record" ] || { read -r last_folder; read -r last_mount; } < "$record"
[ "$last_folder" = "$folder" ] || last_mount=

# This triggers an automount, and reaches the server of a share instead of a cache.
error=$(stat --file-system "$folder/." 2>&1 >/dev/null)

# Goes up to the file system that holds the directory. No mount may be missing on the way.
path=$(realpath --canonicalize-missing "$folder") missing='' repair=''
until [ "${path:=/}" = / ] || is_mounted "$path"; do
  command=$(print_mount_command "$path")
  [ -z "$command" ] || repair=$command${repair:+ && $repair}
  if [ -n "$command" ] || [ "$path" = "$last_mount" ]; then missing=$path; fi
  path=${path%/*}
done

if [ -n "$missing" ]; then
  subject=$missing
  [ "$missing" = "${folder%/}" ] || subject="$missing, which holds $folder,"
  [ -z "$repair" ] || fail "$subject is not mounted" "repair $repair"
  fail "$subject is not mounted, but was at the last backup" undeclared
fi

case $error in
  '') ;;
  *'No such file or directory') fail "the folder $folder does not exist or cannot be read" absent ;;
  *'Stale file handle' | *'not connected')
    [ "$path" = / ] || repair=$(print_mount_command "$path")
    fail "$folder cannot be read: ${error##*: }" \
      "${repair:+repair umount --lazy $(quote "$path") && $repair}"
    ;;
  *) fail "$folder cannot be read: ${error##*: }" ;;
esac

[ -w "$folder" ] || fail "$folder is read-only for root"
printf 'mount %s\n' "$path"
