#!/bin/sh
# Replaces static pod manifests and kubelet files on a control plane, and waits until the components
# are healthy with them. Rolls the files back if a previously healthy component fails.
# guest/steps/await-restart.sh starts this script as a unit, so that it finishes without quorate,
# and starts it again after a reboot. Requires guest/faults/functions.sh,
# guest/machine/flush.sh, guest/observe/fatal-lines.sh, guest/steps/startup-timeout.sh and
# guest/steps/stop-components.sh before it.
#   trial     its directory. `new` has the new files below their paths. If a component fails,
#             `failure` gets lines "NAME VALUE"
#   changed   paths of the files to replace, separated by spaces
#   records   directory for their records
#   programs  one line for each component, in dependency order, with `-` for an empty field: name,
#             file, health URL, digest of the command line, previous URL, previous digest, and the
#             point after which its file is not rolled back (`ready` or `answered`)
#   units     units of quorate that start before the kubelet, separated by spaces
#   with_etcd components that restart whenever etcd does, separated by spaces
#   patience  timeout in seconds for a component to stop
#   request_patience  the same for the components other than etcd
#   data_dir  data of the etcd member. Components need longer to start with more data
: "${trial:?}" "${changed?}" "${records:?}" "${programs:?}" "${units?}" "${with_etcd?}" \
  "${patience:?}" "${data_dir:?}" "${request_patience:=$patience}"

names=$(echo "$programs" | cut -d' ' -f1)
mib=$({ du -sm "$data_dir/member/snap" 2>/dev/null || echo 0; } | cut -f 1)
limit=$((90 + mib / 10))
cd "$trial" || exit 1

# load_component NAME: sets the fields of a component. While the previous files are put back, `url`
# and `digest` are the previous ones.
load_component() {
  read -r name file url digest old_url old_digest stays <<END
$(echo "$programs" | grep "^$1 ")
END
  [ ! -e taking-back ] || [ -e "stays/$name" ] || url=$old_url digest=$old_digest
}

is_changed() { case " $changed " in *" $file "*) ;; *) false ;; esac }

kubelet_process() { systemctl show --property=MainPID --value kubelet.service | grep -vx 0; }

component_pid() {
  if [ "$name" = kubelet ]; then kubelet_process; else own_pids "$name" | head -n 1; fi
}

# Like a probe of the kubelet, this sends no secret and does not verify the certificate.
request() { curl -q -sk --noproxy '*' --max-time 3 "$@"; }

# responds URL [OPTION...]
responds() { [ "$1" = - ] || request -f -o /dev/null "$@"; }

has_flags() {
  [ "$digest" = - ] || [ "$(sha256sum 2>/dev/null < "/proc/$1/cmdline" | cut -c1-64)" = "$digest" ]
}

# Records which components run and which are healthy, and saves the files for a rollback.
observe() {
  rm -rf ran healthy previous.new && mkdir -p ran healthy stays previous.new || return 1
  for component in $names; do
    load_component "$component"
    [ -n "$(component_pid)" ] || continue
    touch "ran/$name"
    ! { responds "$old_url" || responds "$old_url"; } || touch "healthy/$name"
  done

  for path in $changed; do
    for original in "$path" "$records$path"; do
      [ ! -e "$original" ] ||
        {
          mkdir -p "previous.new${original%/*}" && cp -pL "$original" "previous.new$original"
        } || return 1
    done
  done
  mv previous.new previous && sync -f .
}

# install_files DIRECTORY PATH...: copies files to their paths, all or none. The kubelet ignores
# names with a leading dot.
install_files() {
  from=$1
  shift
  for path; do
    mkdir -p "${path%/*}" && cp -p "$from$path" "${path%/*}/.${path##*/}.quorate-new" &&
      flush "${path%/*}/.${path##*/}.quorate-new" || return 1
  done

  for path; do mv "${path%/*}/.${path##*/}.quorate-new" "$path" || return 1; done
  for path; do flush "${path%/*}"; done
}

# restart NAME...: expects a stopped kubelet, which would stop all components at once, although an
# API server needs its local etcd member until it has completed its requests. Unhealthy components
# have none to complete, so they get a short timeout.
restart() {
  serving='' broken='' member=''
  # shellcheck disable=SC2046,SC2086 # lists
  case " $* " in *" etcd "*) set -- $(printf '%s\n' "$@" $with_etcd | sort -u) ;; esac

  for component; do
    if [ "$component" = etcd ]; then
      member=etcd
    elif [ -e "healthy/$component" ]; then
      serving="$serving $component"
    else
      broken="$broken $component"
    fi
  done

  # shellcheck disable=SC2086 # lists
  {
    stop_components 3 $broken
    stop_components "$request_patience" $serving
  }
  touch begun
  stop_member_and "$patience" "$member" systemctl start kubelet.service || return 1

  # The last lines of the previous member must not count as a log of the new one.
  [ -z "$member" ] || touch begun
}

# Logs of the containers of this component since the restart, the oldest first.
logs() { pod_logs "$name" -newer begun -size +0; }

# find_start_error SECONDS: the kubelet's last reason within this time for not starting the pod.
find_start_error() { start_error "$name" $(($(date +%s) - $1)) | last_line; }

# The kubelet tries again at least every 20 s.
cannot_start() {
  find_start_error 20 | grep -qviE 'deadline|time.?d?.?out|is reserved|connection re|Unavailable'
}

# Prints the component's own error message, or else the kubelet's reason for not starting it.
find_error_message() {
  if [ "$name" = kubelet ]; then
    unit_lines kubelet.service --since="@$(stat -c %Y begun)" | last_line
  else
    logs | pod_lines "$(component_pid)" | last_line | grep . || find_start_error 30
  fi
}

# The names of the failing checks of an API server, and the status of a refused request.
describe_health() {
  [ "$url" = - ] || request "$url" |
    sed -n 's/^\[-\]\([a-z/-]*\) .*/\1/p; s/^ *"reason": "\([A-Za-z]*\)".*/\1/p' |
    paste -sd ' ' | sed 's/..*/ (&)/'
}

kubelet_restarts() { systemctl show --property=NRestarts --value kubelet.service; }

# A kubelet can exit a few times and then recover, so the counter has to rise further.
kubelet_keeps_exiting() {
  restarts=$(kubelet_restarts)
  [ "$restarts" -ge $((known_restarts + 4)) ] || return 1
  known_restarts=$restarts
  sleep 5
  [ "$(kubelet_restarts)" -gt $((restarts + 1)) ]
}

# The kubelet rejects some settings only after it has run for a moment.
is_steady() {
  case "$name $changed" in "kubelet "*"${file%/*}/"*) ;; *) return 0 ;; esac
  sleep 2
  [ "$(kubelet_process)" = "$pid" ]
}

# await NAME: waits until a new process has the flags of its manifest and is healthy. Sets `reason`
# if it gives up.
# shellcheck disable=SC2154 # is_patient sets waited and slept
await() {
  load_component "$1"
  begin_wait
  known_restarts=$(kubelet_restarts)

  # Until the component has a process, check whether the kubelet is busy instead.
  while pid=$(component_pid); is_patient "$limit" "${pid:-$(kubelet_process)}"; do
    if [ "$waited" -ge 5 ] && kubelet_keeps_exiting; then
      load_component kubelet
      reason='ends with an error'
      return 1
    elif [ -z "$pid" ]; then
      # The kubelet starts a container again at once, and then after longer and longer pauses.
      if [ -z "$is_late" ] && [ "$(logs | wc -l)" -ge 2 ] && [ -z "$(component_pid)" ]; then
        reason='ends with an error'
        return 1
      fi
      if [ "$slept" -ge 30 ] && [ -z "$(logs)" ] &&
        { [ "$slept" -ge 60 ] || cannot_start; }; then
        reason="did not start within $waited s"
        return 1
      fi
    elif has_flags "$pid"; then
      [ "$stays" != answered ] || [ -e taking-back ] || ! request -o /dev/null "$url" ||
        touch "stays/$name"
      if responds "$url" --max-time 10 && is_steady; then
        [ "$stays" = - ] || [ -e taking-back ] || touch "stays/$name"
        # Components that depend on this one may have exited because it was late.
        [ "$waited" -lt 18 ] || is_late=yes
        return 0
      fi
    elif [ "$slept" -ge 20 ] && [ -n "$(component_pid)" ]; then
      reason="runs with other flags than ${file##*/}; another file in ${file%/*} may declare the same pod"
      return 1
    fi
    sleep 0.3
  done

  reason="was not healthy after $waited s$(describe_health)"
  return 1
}

await_all() {
  is_late=
  for component; do await "$component" || return 1; done
}

roll_back() {
  paths='' components_to_restart=''
  for component in $names; do
    load_component "$component"
    [ ! -e "stays/$name" ] || continue
    [ "$name" != kubelet ] || file=$(echo "$changed" | tr ' ' '\n' | grep "^${file%/*}/")
    for path in $file; do
      # Somebody may have repaired it after a reboot.
      if [ ! -e "previous$path" ] || ! cmp -s "new$path" "$path"; then continue; fi
      paths="$paths $path"
      if [ -e "previous$records$path" ]; then
        paths="$paths $records$path"
      else
        rm -f "$records$path"
      fi
      [ "$name" = kubelet ] || components_to_restart="$components_to_restart $name"
    done
  done

  systemctl stop kubelet.service
  # shellcheck disable=SC2086 # lists
  install_files previous $paths && restart $components_to_restart || return 1

  echo "stays $(cd stays && find . -type f -printf '%f\n' | sort | paste -sd ' ')" >> failure
  healthy=$(for component in $names; do [ ! -e "healthy/$component" ] || echo "$component"; done)
  # shellcheck disable=SC2086 # a list
  if await_all $healthy; then
    echo 'taken-back healthy' >> failure
  else
    printf 'afterwards %s\ntaken-back %s\n' "$(find_error_message)" "$name $reason" >> failure
  fi
}

# What restarts: components with another manifest, and those that cannot recover by themselves soon.
# They may hold files that were deleted, or wait minutes before they connect to a replaced etcd
# member. A member that runs without a manifest has not handed over its work, and stays.
to_restart() {
  for component in $names; do
    load_component "$component"
    case $name in
      kubelet) ;;
      etcd) ! is_changed || [ ! -e "previous$file" ] || echo etcd ;;
      *) if is_changed || [ ! -e "healthy/$name" ]; then echo "$name"; fi ;;
    esac
  done
}

# Components whose configuration changes, and the API server if it ran. If no static pod ran, they
# may need other machines that start later.
to_await() {
  [ -n "$(find ran -type f ! -name kubelet)" ] && [ -n "$(find previous -type f)" ] || return 0
  for component in $names; do
    load_component "$component"
    case $name in
      kubelet) echo kubelet ;;
      kube-apiserver)
        if [ -e "healthy/$name" ] ||
          { [ -e "ran/$name" ] && is_changed && [ -e "previous$file" ]; }; then
          echo "$name"
        fi
        ;;
      *) ! is_changed || [ ! -e "previous$file" ] || echo "$name" ;;
    esac
  done
}

trap 'systemctl start kubelet.service' EXIT
if [ ! -e taking-back ]; then
  [ -e previous ] || observe || exit 1
  # shellcheck disable=SC2086 # a list
  systemctl enable --no-reload --quiet containerd.service kubelet.service $units
  # shellcheck disable=SC2086 # a list
  systemctl start containerd.service $units || exit 1
  if [ ! -e installed ]; then
    systemctl stop kubelet.service
    # shellcheck disable=SC2046 # lists
    install_files new $(for path in $changed; do echo "$path $records$path"; done) &&
      touch installed && restart $(to_restart) || exit 1
  fi

  [ -e begun ] || touch begun
  # shellcheck disable=SC2046 # a list
  ! await_all $(to_await) || { touch ended; exit 0; }

  printf 'program %s\nreason %s\ncomplaint %s\n' "$name" "$reason" "$(find_error_message)" > failure
  [ -e "healthy/$name" ] || { touch ended; exit 0; }
  touch taking-back
fi

roll_back && touch ended
