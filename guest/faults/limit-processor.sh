#!/bin/sh
# Limits control plane components to a share of the CPU time that they used before, so that the
# fault does not depend on the speed of the machine.
#   programs   their file names
#   percent    the part that remains
. ./cgroups.sh
: "${programs:?}" "${percent:?}"

# Microseconds on a CPU, of all threads (the kernel's sched-stats), and milliseconds since the boot.
cpu_time_us() {
  cat "/proc/$1"/task/*/schedstat | awk '{ ns += $1 } END { printf "%.0f\n", ns / 1000 }'
}

uptime_ms() { awk '{ printf "%.0f\n", $1 * 1000 }' /proc/uptime; }
throttled() { sed -n 's/^nr_throttled //p' "$1/cpu.stat"; }

# The use is measured from here to the injection.
prepare() {
  for program in $programs; do
    group_of "$program" cpu || return 1
    echo "$pid $(cpu_time_us "$pid") $(uptime_ms)" > "$program.before"
  done
  sleep 1
}

inject() {
  [ ! -e limits ] || return 0
  for program in $programs; do
    read -r process before since < "$program.before" || return 1
    [ -e "/proc/$process" ] || { echo "$program has restarted" >&2; return 1; }
    limit=$((($(cpu_time_us "$process") - before) * percent / 100 / ($(uptime_ms) - since)))
    # The kernel accepts no less.
    [ "$limit" -ge 10 ] || limit=10
    limit_processor "$program" "$limit" || return 1
    echo "$limit $(throttled "$group") $group" > "$program.limited"
  done
}

effect() {
  description=
  for program in $programs; do
    read -r limit before group < "$program.limited" || return 1
    [ "$(throttled "$group")" -gt "$before" ] || {
      echo "$program has not waited for a processor"
      return 1
    }
    description="$description${description:+, }$program is throttled at $limit millicores"
  done
  echo "$description"
}

undo() { remove_limits; }
undone() { limits_are_gone; }

"$1"
