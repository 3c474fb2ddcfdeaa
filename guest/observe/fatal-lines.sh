#!/bin/sh
# Functions that find out from a component's own log why it exits. They print, oldest first:
#   exit TIME STATUS LEVEL LINE   for each of the last two runs. LEVEL is `fatal` if the component
#                                 gave LINE as its reason, and `error` if it only logged it last
#   error LINE                    the last error of the current run
# TIME is in seconds since 1970, and STATUS is `-` if it is unknown. The lines can contain secrets:
# src/observe/components/log-line.ts filters them.

# select_lines: reads a log in which a line `@exit TIME STATUS` ends each run. It knows the formats
# of klog, zap, logrus, the Go runtime, haproxy, nginx and keepalived.
select_lines() {
  awk '
    /^@start/ { fatal = error = ""; next }
    /^@exit / {
      if (NR - error_at > 12) error = ""
      if ($3 ~ /^0$|KILL|TERM|oom/) fatal = error = ""
      previous = last
      last = "exit " $2 " " $3 (fatal == "" ? " error " error : " fatal " fatal)
      fatal = error = ""
      next
    }

    # Stack traces, usage texts, and summaries that follow the cause.
    /^[ \t]|^[^ ]*\(.*\)$|Fatal errors found|Error\(s\) found|still could not bind/ { next }
    /exited with permanent error/ { next }
    /^I[0-9][0-9][0-9][0-9] |"level":"info"|level=info|has been deprecated/ { next }

    # The first fatal line is the cause of the others.
    /^F[0-9][0-9][0-9][0-9] |"command failed"|"Failed to start |"level":"(fatal|panic)"/ ||
    /level=(fatal|panic)|^(Error|panic|fatal error|containerd): |^flag provided|^invalid value/ ||
    /^\[(ALERT|FATAL)\]|\[emerg\]|Line [0-9]+\) |Failed (to execute|to locate exec|at step)/ {
      if (fatal == "" || NR - fatal_at > 12) { fatal = substr($0, 1, 4000); fatal_at = NR }
    }

    /^E[0-9][0-9][0-9][0-9] / || tolower($0) ~ /error|fail|invalid|unknown|unable|cannot|missing/ {
      error = substr($0, 1, 4000)
      error_at = NR
    }

    END {
      if (previous != "") print previous
      if (last != "") print last
      if (fatal error != "") print "error " (fatal == "" ? error : fatal)
    }'
}

# unit_lines UNIT [JOURNALCTL-OPTION...]
unit_lines() {
  timeout 5 journalctl --quiet --no-pager --boot --output=short-unix --lines=1500 --unit "$@" |
    awk '
      $3 != "systemd[1]:" { sub(/^[0-9.]+ [^ ]+ [^ ]+ /, ""); print; next }
      / Starting / { print "@start" }
      / process exited, / { status = $NF; sub(/^status=/, "", status) }
      / repeated too quickly/ { is_refused = 1 }
      / Failed with result / {
        if (is_refused) { is_refused = 0; next }
        result = $NF
        gsub(/[^a-z-]/, "", result)
        printf "@exit %.0f %s\n", int($1), (status == "" || result == "oom-kill" ? result : status)
        status = ""
      }
      / Deactivated successfully|: Succeeded/ { printf "@exit %.0f 0\n", int($1) }' |
    select_lines
}

# pod_logs NAME [FIND-TEST...]: the time and path of the last logs of a static pod, oldest first.
pod_logs() {
  container=$1
  shift
  find /var/log/pods/kube-system_"$container"-*/"$container" -name '*.log' "$@" \
    -printf '%T@ %p\n' 2>/dev/null | sort -n | tail -n 3
}

# pod_lines RUNNING: reads the output of pod_logs. RUNNING is not empty if the last run continues.
pod_lines() {
  {
    ended=
    while read -r changed_at log; do
      [ -z "$ended" ] || echo "@exit $ended -"
      tail -n 1500 "$log" | cut -d' ' -f4-
      ended=${changed_at%.*}
    done
    [ -z "$ended" ] || [ -n "$1" ] || echo "@exit $ended -"
  } | select_lines
}

# start_error NAME SINCE: why the kubelet does not start a static pod, which then has no log.
# Only the UID of a static pod has no dashes.
start_error() {
  timeout 5 journalctl --quiet --no-pager --output=cat --since="@$2" --unit=kubelet.service |
    grep -E "^E[0-9]{4} .*(manifests/$1\.|Error syncing pod.*kube-system/$1-.*UID=.[0-9a-f]{32})" |
    grep -v CrashLoopBackOff | select_lines
}

# last_line: reduces the output of these functions to the last fatal line, or else the last error.
last_line() {
  awk '
    sub(/^exit [^ ]+ [^ ]+ fatal /, "") { fatal = $0; next }
    sub(/^(exit [^ ]+ [^ ]+ )?error /, "") && $0 != "" { error = $0 }
    END { if (fatal error != "") print (fatal == "" ? error : fatal) }'
}
