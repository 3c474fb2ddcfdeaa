#!/bin/sh
# Removes the files of settings that are no longer in the cluster file from a control plane. Runs
# over SSH.
#   wanted     paths that stay, one per line
#   patches    kubeadm's patches directory
#   mark       in the names of the patches that belong to settings
#   files      directory of the files that flags name
#   mounted    has the copies of these files that pods mount. A copy stays while a manifest names it
#   manifests  directory of the static pods
#   marker     the file that shows that the etcd disk is mounted
#   records    directory with the records of files
: "${wanted?}" "${patches:?}" "${mark:?}" "${files:?}" "${mounted:?}" "${manifests:?}" \
  "${marker:?}" "${records:?}"

# Only what quorate has written: a file with a record, or with a mounted copy.
is_managed() {
  [ ! -e "$records$1" ] || return 0
  for copy in "$mounted"/*/"${1##*/}"; do [ ! -e "$copy" ] || return 0; done
  return 1
}

for path in "$patches"/*"$mark"* "$files"/*; do
  if [ ! -f "$path" ] || printf '%s\n' "$wanted" | grep -qxF "$path" || ! is_managed "$path"; then
    continue
  fi

  rm -f "$path" "$records$path" || exit 1
done

for directory in "$mounted"/*; do
  if [ ! -d "$directory" ] || printf '%s\n' "$wanted" | grep -qF "$directory/" ||
    grep -qsF "$directory" "$manifests"/*.yaml; then
    continue
  fi

  rm -rf "$directory" || exit 1
done

printf '%s\n' "$wanted" | grep -qxF "$marker" || grep -qsF "$marker" "$manifests"/*.yaml ||
  rm -f "$marker" "$records$marker" || exit 1
rmdir "$mounted" "$files" 2> /dev/null || true
