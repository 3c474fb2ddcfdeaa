#!/bin/sh
# Written by quorate. Backs up the cluster to a folder, in the format of `quorate backup create`. Started on each control plane by
# quorate-backup.timer. If the control planes share the folder, the first one makes the backup and the others find it. The unit sets
#   FOLDER        where backups are kept, a path or s3://BUCKET/FOLDER; empty = no backups
#   OWN_FOLDER    set if FOLDER is the default one, which this script creates on the disk of the machine
#   SERVER        address and credentials for s3://, see backup-bucket.sh
#   EVERY_HOURS   time between two backups
#   KEEP          number of scheduled backups to keep, and of those that were restored as a test
#   RECIPIENTS    the owner's public keys of age, separated by commas; can be empty
#   CLUSTER, PLACE, KUBERNETES, QUORATE   values for the description of the backup
#   ETCD          client URLs of the members, separated by spaces
#   FLAG_FILES    FLAG=PATH of files that flags of the API server name, separated by spaces
[ -n "${FOLDER:-}" ] || exit 0
: "${EVERY_HOURS:?}" "${KEEP:?}" "${RECIPIENTS?}" "${CLUSTER:?}" "${PLACE:?}" "${KUBERNETES:?}" "${QUORATE:?}" "${ETCD:?}"
# The timer can fire during the first build, when there is nothing to back up yet.
[ -e /etc/quorate/applied.json ] || [ -e /etc/quorate/intended.json ] || [ -z "$(find /etc/quorate/backup -mmin -60 2> /dev/null)" ] || exit 0
set -u
umask 077
pki=/etc/kubernetes/pki
state=/var/lib/quorate
start=$CLUSTER-

# Read by guest/observe/last-backup.sh.
problem=$state/backup-problem
newest=$state/newest-backup
proven=$state/proven-backup
mounted=$state/backup-mount
fail() { echo "$1" | tee "$problem" >&2; exit 1; }

# The folder for temporary files contains keys and Secrets in plain text. A run that was killed or lost its power could not delete it.
rm -rf "$state"/backup.??????
work=$(mktemp -d $state/backup.XXXXXX) || fail "cannot write to $state"
running=
trap '[ -z "$running" ] || kill -KILL "$running"; rm -rf "$work"' EXIT
# dash runs the trap for EXIT only if the signals have traps too.
trap 'exit 143' HUP INT TERM

# watched COMMAND...: runs a program with its output in $work/said. Ends it with status 124 when it has not read or written for five minutes. A
# process can hang in a network mount so that it cannot be killed. So nothing waits for it, and the next backup can start.
stall=300
watched() {
  "$@" < /dev/null > "$work/said" 2>&1 &
  running=$! moved='' pause=0.02
  while kill -0 "$running" 2> /dev/null; do
    read -r now _ < /proc/uptime
    io=$(head -n 2 "/proc/$running/io" 2> /dev/null)
    # Some kernels do not count. Then the time limit of the unit applies.
    [ -e /proc/self/io ] || io=$now
    [ "$io." = "$moved" ] || moved=$io. since=${now%.*}
    if [ $((${now%.*} - since)) -gt $stall ]; then
      kill -KILL "$running"
      running=
      return 124
    fi
    sleep $pause
    pause=0.2
  done
  set -- "$running"
  running=
  wait "$1"
}
# in_folder COMMAND...: for everything that touches the folder.
in_folder() {
  watched "$@" && return
  [ $? != 124 ] || fail "$FOLDER has not responded for $stall seconds; check its mount"
  return 1
}
test_folder() { in_folder /usr/local/libexec/quorate/backup-directory "$FOLDER" "$mounted"; }
# Other programs use the parent directory too.
# shellcheck disable=SC2016 # The inner shell expands it.
create_folder() { in_folder sh -c 'umask 022; mkdir -p -m 700 "$0"' "$FOLDER"; }
# require_folder: a network mount that is missing must not be replaced by a local folder. Sets `mount`, the mount point of the folder.
mount=
require_folder() {
  test_folder || { [ -n "${OWN_FOLDER:-}" ] && grep -qx absent "$work/said" && create_folder && test_folder; } ||
    fail "$(sed -n 's/^fault //p' "$work/said" | grep . || tail -n 1 "$work/said")"
  previous_mount=$mount mount=$(sed -n 's/^mount //p' "$work/said")
  [ "${previous_mount:-$mount}" = "$mount" ] || fail "the mount of $FOLDER changed during the backup"
}

# Other clusters with the same name can use the same folder. So names contain the beginning of the fingerprint of the cluster's authority.
# This file lists it, and those of previous authorities of this cluster.
digest=$(sed '/-END CERTIFICATE-/q' $pki/ca.crt | sha256sum | cut -c1-64)
own=$state/backup-authorities
id=$(echo "$digest" | cut -c1-8)
grep -qsx "$id" "$own" || echo "$id" >> "$own"

bucket() { said=$(/usr/local/libexec/quorate/backup-bucket "$@" 2>&1) || fail "$said"; }
# names: the scheduled backups of this cluster, the oldest first, in the variable `said`. Those with a later time than now, in `future`.
names() {
  case $FOLDER in
    s3://*) bucket names "$start" ;;
    *) require_folder
       in_folder find "$FOLDER/" -ignore_readdir_race -maxdepth 1 -name "$start*" -printf '%f\n' || fail "the folder $FOLDER does not exist or cannot be read"
       said=$(sort "$work/said") ;;
  esac
  # The clocks of other machines can differ a little.
  limit=$start$(date -u -d '10 minutes' +%Y%m%dT%H%M%SZ)
  # Files beside the backups that were restored as a test (src/backup/manifest.ts).
  ours="^${start}[0-9]{8}T[0-9]{6}Z-($(paste -sd '|' "$own"))\.tar\.gz\.age"
  proofs=$(echo "$said" | grep -E "$ours\.proven-")
  echo "$proofs" | sed 's/.*-//' | sort | tail -n 1 > "$proven"
  # A file beside a backup marks it as scheduled. Other backups were made by hand, and are neither counted nor deleted.
  said=$(echo "$said" | grep -E "$ours(\.scheduled)?\$" | sed 's/\.scheduled$//' | sort | uniq -d)
  future=$(echo "$said" | LC_ALL=C awk -v limit="$limit" '$0 > limit')
  said=$(echo "$said" | LC_ALL=C awk -v limit="$limit" '$0 <= limit')
}
put() {
  case $FOLDER in
    s3://*) bucket put "$1" ;;
    *) require_folder
       # Other machines can be writing theirs.
       in_folder find "$FOLDER/" -maxdepth 1 -name "$start*-$id.tar.gz.age*.part" -mmin +1440 -delete
       # Flushes each block, so that the progress of a slow disk is seen.
       if in_folder dd if="$1" of="$FOLDER/$1.part" bs=8M oflag=dsync status=none && in_folder mv "$FOLDER/$1.part" "$FOLDER/$1"; then return; fi
       reason=$(tail -n 1 "$work/said")
       in_folder rm -f "$FOLDER/$1.part"
       fail "cannot write to $FOLDER: $reason" ;;
  esac
}
delete() {
  for file in "$1" "$1.scheduled" $(echo "$proofs" | grep -F "$1.proven-"); do
    case $FOLDER in
      s3://*) bucket delete "$file" ;;
      *) in_folder rm -f "$FOLDER/$file" || fail "cannot delete $FOLDER/$file" ;;
    esac
  done
}
# timeOf NAME: the time in the name of a backup, as a number.
timeOf() { echo "${1#"$start"}" | cut -c1-15 | tr -d T; }
# done_with NAME: the newest backup. One with a later time would be the newest for a long time, so it must be corrected. The clock of this machine
# can also be the wrong one.
done_with() {
  echo "$1" > "$newest"
  printf '%s\n' "$FOLDER" "$mount" > "$mounted.new" && mv "$mounted.new" "$mounted"
  [ -z "$future" ] || fail "$(echo "$future" | tail -n 1) has a later time than this machine and is ignored; find out which machine has a wrong clock and correct it. Delete the backup only if its time is wrong"
  rm -f "$problem"
}

names
last=$(echo "$said" | tail -n 1)
if [ -n "$last" ] && [ "$(timeOf "$last")" -gt "$(date -u -d "$((EVERY_HOURS * 60 - 30)) minutes ago" +%Y%m%d%H%M%S)" ]; then
  done_with "$last"
  exit 0
fi

export ETCDCTL_CACERT=$pki/etcd/ca.crt ETCDCTL_CERT=$pki/apiserver-etcd-client.crt ETCDCTL_KEY=$pki/apiserver-etcd-client.key
export ETCDCTL_DIAL_TIMEOUT=3s
# field NAME: reads a value from the output format `fields` of etcdctl.
field() { sed -n "s/^\"$1\" : \"*\([^\"]*\)\"*\$/\1/p" | head -n 1; }

# Members that have a leader and the same data as the others, the best one first: followers, so that the leader's disk is left to the writes of
# users, then the highest revision.
sources=$(
  for url in $ETCD; do
    status=$(etcdctl --endpoints="$url" endpoint status -w fields 2>/dev/null) || continue
    member=$(echo "$status" | field MemberID)
    leader=$(echo "$status" | field Leader)
    # shellcheck disable=SC2015 # Either condition excludes the member.
    [ "$leader" != 0 ] && [ "$(echo "$status" | field IsLearner)" != true ] || continue
    ! echo "$status" | grep -q "memberID:$member alarm:CORRUPT" || continue
    echo "$([ "$member" = "$leader" ]; echo $?) $(echo "$status" | field Revision) $(echo "$status" | field DBSize) $(echo "$status" | field Version) $url"
  done | sort -k1,1nr -k2,2nr
)
[ -n "$sources" ] || fail 'no etcd member responds and has a leader'

# The snapshot and its archive, and later the archive and its copy.
needed=$(($(echo "$sources" | awk '$3 > most { most = $3 } END { printf "%d", most / 1048576 }') * 2))
mebibytes() { df -BM --output="$1" "$2" | tail -n 1 | tr -dc 0-9; }
# require_space DIRECTORY: etcd can be on the same disk, and stops accepting writes when that is full. With less than 15 % free, the kubelet of a
# host evicts pods. So in the default folder, the oldest backups make room, if that is enough. The newest one always stays.
require_space() {
  reserve=1024 spare='' spare_size=0
  if [ -n "${OWN_FOLDER:-}" ]; then
    [ "$PLACE" = lab ] || reserve=$((reserve + $(mebibytes size "$1") * 15 / 100))
    [ "$(stat -c %d "$1/")" != "$(stat -c %d "$FOLDER/")" ] || spare=$(echo "$said" | head -n -1)
  fi
  for old in $spare; do spare_size=$((spare_size + $(stat -c %s "$FOLDER/$old" 2> /dev/null || echo 0))); done
  [ $(($(mebibytes avail "$1") + spare_size / 1048576)) -ge $((needed + reserve)) ] || spare=

  for old in $spare; do
    [ "$(mebibytes avail "$1")" -lt $((needed + reserve)) ] || break
    delete "$old"
    echo "deleted $old to make room"
  done

  free=$(mebibytes avail "$1")
  [ "$free" -ge $((needed + reserve)) ] || fail "$1 needs $((needed + reserve)) MiB of free space for a backup, and has $free MiB"
}
if [ -n "${OWN_FOLDER:-}" ]; then
  # No other machine writes here, so these are from a run that was killed.
  rm -f "$FOLDER/$start"*.tar.gz.age*.part
  require_space "$FOLDER"
fi
require_space $state

at=$(date -u +%Y-%m-%dT%H:%M:%S.000Z)
name=$start$(date -u -d "$at" +%Y%m%dT%H%M%SZ)-$id.tar.gz.age
cd "$work" || exit 1

number() { echo "$hash" | sed "s/.*\"$1\":\(-*[0-9]*\).*/\1/"; }
# save URL: sets `reason` if this member gives no complete snapshot.
save() {
  # Before the snapshot, because afterwards the revision may be compacted. etcd shows no progress meanwhile, and reads at least 4 MiB/s.
  reason="$1 gives no hash"
  limit=--command-timeout=$((60 + size / 4194304))s
  # A member applies no writes while it calculates a hash, so a large store gets none (src/etcd/whole-store.ts).
  digits='' compacted=0
  if [ "$size" -le 134217728 ]; then
    hash=$(etcdctl --endpoints="$1" "$limit" endpoint hashkv --rev="$revision" -w json) || return 1
    digits=$(printf %x "$(number hash)") compacted=$(number compact_revision)
  fi
  objects=$(etcdctl --endpoints="$1" "$limit" get /registry/ --prefix --count-only --rev="$revision" --consistency=s -w fields | field Count)
  [ -n "$objects" ] || return 1
  reason="$1 gives no snapshot"
  watched etcdctl --endpoints="$1" snapshot save etcd.db || return 1
  reason="the snapshot of $1 is damaged"
  # The last 32 bytes are the SHA-256 of all bytes before them.
  [ "$(head -c -32 etcd.db | sha256sum | cut -c1-64)" = "$(tail -c 32 etcd.db | od -An -v -tx1 | tr -d ' \n')" ]
}
# The encryption keys can read all Secrets of a snapshot if they stay the same while it is made.
keys=/etc/kubernetes/encryption-keys.json
[ ! -e $keys ] || cp $keys . || fail "cannot read $keys"
source='' reason=''
while read -r _ revision size version url; do
  rm -f etcd.db etcd.db.part
  save "$url" && source=$url && break
done << END
$sources
END
[ -n "$source" ] || fail "$reason"
[ "$(cat $keys 2> /dev/null)" = "$(cat encryption-keys.json 2> /dev/null)" ] || fail 'the keys for Secrets changed during the backup'

# Users may depend on a cluster whose first build was not completed.
applied=/etc/quorate/applied.json
[ -e $applied ] || applied=/etc/quorate/intended.json
cp $applied applied.json || fail 'this machine has no record of the cluster file'
files='applied.json certificates.json'
echo '{}' > certificates.json
for file in certificates.json intended.json; do
  [ ! -e /etc/quorate/$file ] || cp /etc/quorate/$file . || fail "cannot read /etc/quorate/$file"
done
[ ! -e intended.json ] || files="$files intended.json"
[ ! -e encryption-keys.json ] || files="$files encryption-keys.json"
mkdir -p authorities/etcd flags
authorities='ca.crt ca.key etcd/ca.crt etcd/ca.key front-proxy-ca.crt front-proxy-ca.key sa.key sa.pub'
[ ! -e $pki/ca-cross-signed.pem ] || authorities="$authorities ca-cross-signed.pem"
[ ! -e $pki/previous-backup-keys.txt ] || authorities="$authorities previous-backup-keys.txt"
for file in $authorities; do
  cp "$pki/$file" "authorities/$file" || fail "cannot read $pki/$file"
  files="$files authorities/$file"
done
# For example the keys with which Secrets are encrypted. Without them, the backup would be useless.
for pair in ${FLAG_FILES:-}; do
  cp "${pair#*=}" "flags/${pair%%=*}" || fail "cannot read ${pair#*=}, which the flag ${pair%%=*} of the API server names"
  files="$files flags/${pair%%=*}"
done

{
  printf '{"v":1,"cluster":"%s","authority":"%s","at":"%s","place":"%s",' "$CLUSTER" "$digest" "$at" "$PLACE"
  printf '"versions":{"quorate":"%s","kubernetes":"%s","etcd":"%s"},' "$QUORATE" "$KUBERNETES" "$version"
  printf '"etcd":{"revision":%s,"hash":"%s","compactRevision":%s,"objects":%s,"machine":"%s"},"files":{' \
    "$revision" "$digits" "$compacted" "$objects" "$source"
  comma=
  for file in $files etcd.db; do
    printf '%s"%s":{"bytes":%s,"sha256":"%s"}' "$comma" "$file" "$(stat -c %s "$file")" "$(sha256sum < "$file" | cut -c1-64)"
    comma=,
  done
  printf '}}\n'
} > backup.json

for program in tar gzip; do command -v $program > /dev/null || fail "$program is not installed"; done
recipients=$(echo "$RECIPIENTS" | tr , ' ')
case $recipients in
  # age does not mix post-quantum keys with others.
  age1pq1* | age1tagpq1*) ;;
  *) recipients="$recipients $(cat /etc/quorate/backup-recipient)" || fail 'this machine has no public key of the cluster; run quorate apply' ;;
esac
# shellcheck disable=SC2046,SC2086 # lists
encrypt() {
  if command -v age > /dev/null; then exec age $(printf ' -r %s' $recipients); else exec /usr/local/libexec/quorate/backup-encrypt $recipients; fi
}
# The status of a pipe is that of its last command.
# shellcheck disable=SC2015,SC2086 # Each failure has the same result. $files is a list.
{ tar --format=ustar -cf - backup.json $files etcd.db && : > packed; } | { gzip -1 && : > compressed; } | encrypt > "$name" 2> reason &&
  [ -e packed ] && [ -e compressed ] || fail "cannot pack and encrypt the backup$(sed -n '1s/^/: /p' reason)"
rm etcd.db
put "$name"
echo "made by the schedule of $CLUSTER, and deleted in turn. To keep the backup, delete this file" > "$name.scheduled"
put "$name.scheduled"
echo "$name" > "$newest"
names
tested=$(echo "$proofs" | sed 's/\.proven-.*//' | sort -u | tail -n "$KEEP")
for old in $(echo "$said" | head -n "-$KEEP"); do
  echo "$tested" | grep -qxF "$old" || delete "$old"
done
echo "saved $name: $objects objects up to revision $revision"
done_with "$name"
