#!/bin/sh
# Functions that limit the cgroups of the control plane's pods, with version 1 or 2 of cgroups. A
# limit takes nothing from other processes, and ends with the next boot at the latest. The file
# `limits` lists each setting that was changed, with the value that reverts it.
. ./functions.sh

cgroups=/sys/fs/cgroup
is_version_2() { [ -e $cgroups/cgroup.controllers ]; }

# group_of PROGRAM CONTROLLER: sets pid to the process of a static pod, and group to the directory
# of its container.
group_of() {
  pid=$(pids "$1" kube-system | head -n 1)
  [ -n "$pid" ] || { echo "no process of $1 runs here" >&2; return 1; }
  if is_version_2; then
    group=$cgroups$(sed -n 's/^0:://p' "/proc/$pid/cgroup")
  else
    group=$cgroups/$2$(awk -F: -v name="$2" 'index("," $2 ",", "," name ",") { sub(/^[^:]*:[^:]*:/, ""); print }' "/proc/$pid/cgroup")
  fi

  # Any other group would contain further processes.
  case ${group%/*} in */kubepods*/*pod*) [ -d "$group" ] && return 0 ;; esac
  echo "$1 is not in a control group of its own pod: $group" >&2
  return 1
}

# set_limit FILE VALUE PREVIOUS: records the previous value, then writes the new one.
set_limit() {
  [ -e "$1" ] || { echo "the kernel does not offer the limit $1" >&2; return 1; }
  echo "$1 $3" >> limits && echo "$2" > "$1"
}

# limit_processor PROGRAM MILLICORES: limits its pod, so that a restarted container has the limit
# too.
limit_processor() {
  group_of "$1" cpu || return 1
  group=${group%/*}
  if is_version_2; then
    set_limit "$group/cpu.max" "$(($2 * 100)) 100000" "$(cat "$group/cpu.max")"
  else
    set_limit "$group/cpu.cfs_quota_us" "$(($2 * $(cat "$group/cpu.cfs_period_us") / 1000))" \
      "$(cat "$group/cpu.cfs_quota_us")"
  fi
}

# A cgroup that no longer exists has no limit to remove.
remove_limits() {
  [ -e limits ] || return 0
  failed=0
  while read -r file previous; do
    [ ! -e "$file" ] || echo "$previous" > "$file" || [ ! -e "$file" ] || failed=1
  done < limits
  return $failed
}

# The kernel lists no line for a disk without a limit.
limits_are_gone() {
  [ -e limits ] || { echo 'nothing was limited'; return 0; }
  while read -r file previous; do
    [ -e "$file" ] || continue
    case $file in
      */cpu.*) [ "$(cat "$file")" = "$previous" ] ;;
      *) ! grep -Eq "^${previous%% *} ([1-9]|.*wiops=[0-9])" "$file" ;;
    esac || { echo "$file is still $(cat "$file")"; return 1; }
  done < limits
  echo 'the limits are removed'
}
