#!/bin/sh
# Replaces static pod manifests and files of the kubelet on a control plane, and waits until the programs are healthy with them. If one is not that
# was healthy before, puts the previous files back. guest/steps/await-restart.sh starts it as a unit, so that it ends without quorate, and starts
# it again after a reboot. Requires guest/faults/functions.sh and guest/steps/patience.sh before it.
#   trial     its folder. `new` has the new files below their paths. If a program fails, `failure` gets lines "NAME VALUE"
#   changed   paths of the files to replace, separated by spaces
#   records   folder for their records
#   programs  one line for each, in the order in which they depend on each other, with `-` for a field without a value:
#             name, file, health URL, digest of the command line, the previous URL, the previous digest, and when its file stays in any case:
#             once the program was `ready`, or has `answered`
#   units     units of quorate that start before the kubelet, separated by spaces
#   with_etcd components that restart whenever etcd does, separated by spaces
#   patience  time limit in seconds for a program to stop
#   request_patience  the same for the programs other than etcd
#   data_dir  data of the etcd member. Programs need longer to start with more data
: "${trial:?}" "${changed?}" "${records:?}" "${programs:?}" "${units?}" "${with_etcd?}" "${patience:?}" "${data_dir:?}" "${request_patience:=$patience}"
names=$(echo "$programs" | cut -d' ' -f1)
mib=$({ du -sm "$data_dir/member/snap" 2>/dev/null || echo 0; } | cut -f 1)
limit=$((90 + mib / 10))
cd "$trial" || exit 1

# load NAME: sets the fields of a program. While the previous files are put back, `url` and `digest` are the previous ones.
load() {
  read -r name file url digest old_url old_digest stays <<END
$(echo "$programs" | grep "^$1 ")
END
  [ ! -e taking-back ] || [ -e "stays/$name" ] || url=$old_url digest=$old_digest
}
is_changed() { case " $changed " in *" $file "*) ;; *) false ;; esac }
has_ended() { while read -r pid at; do ! same "$pid" "$at" || return 1; done < "$1"; }

kubelet_process() { systemctl show --property=MainPID --value kubelet.service | grep -vx 0; }
process() { if [ "$name" = kubelet ]; then kubelet_process; else own_pids "$name" | head -n 1; fi; }
# Like a probe of the kubelet, this sends no secret and does not verify the certificate.
ask() { curl -q -sk --noproxy '*' --max-time 3 "$@"; }
# responds URL [OPTION...]
responds() { [ "$1" = - ] || ask -f -o /dev/null "$@"; }
has_flags() { [ "$digest" = - ] || [ "$(sha256sum 2>/dev/null < "/proc/$1/cmdline" | cut -c1-64)" = "$digest" ]; }

# Notes what runs, and what is healthy.
observe() {
  rm -rf ran healthy previous.new && mkdir -p ran healthy stays previous.new || return 1
  for one in $names; do
    load "$one"
    [ -n "$(process)" ] || continue
    touch "ran/$name"
    ! { responds "$old_url" || responds "$old_url"; } || touch "healthy/$name"
  done
  for path in $changed; do
    for one in "$path" "$records$path"; do [ ! -e "$one" ] || { mkdir -p "previous.new${one%/*}" && cp -pL "$one" "previous.new$one"; } || return 1; done
  done
  mv previous.new previous && sync -f .
}

# put FOLDER PATH...: copies files to their paths, all or none. The kubelet ignores names with a leading dot.
put() {
  from=$1
  shift
  for path; do mkdir -p "${path%/*}" && cp -p "$from$path" "${path%/*}/.${path##*/}.quorate-new" && sync "${path%/*}/.${path##*/}.quorate-new" || return 1; done
  for path; do mv "${path%/*}/.${path##*/}.quorate-new" "$path" || return 1; done
  for path; do sync "${path%/*}"; done
}

# end SECONDS NAME...: stops programs, and waits until they have completed their requests. The kubelet would stop all of them at once, but an API
# server needs its local etcd member until then.
end() {
  seconds=$1
  shift
  # shellcheck disable=SC2154 # stat_of sets start
  for pid in $(own_pids "$@"); do ! stat_of "$pid" || echo "$pid $start"; done > ending
  signal_remembered TERM ending
  wait_for $((seconds * 10)) has_ended ending && return
  signal_remembered KILL ending
  wait_for 50 has_ended ending
}

# restart NAME...: the kubelet is stopped. Programs that serve nobody have no requests to complete.
restart() {
  serving='' broken='' member=''
  # shellcheck disable=SC2046,SC2086 # lists
  case " $* " in *" etcd "*) set -- $(printf '%s\n' "$@" $with_etcd | sort -u) ;; esac

  for one; do
    if [ "$one" = etcd ]; then member=etcd; elif [ -e "healthy/$one" ]; then serving="$serving $one"; else broken="$broken $one"; fi
  done
  # shellcheck disable=SC2086 # lists
  { end 3 $broken; end "$request_patience" $serving; end "$patience" $member; }
  touch begun
  systemctl start kubelet.service
}

# Logs of the containers of this program since the restart, the oldest first.
logs() { find /var/log/pods/kube-system_"$name"-* -name '*.log' -newer begun -size +0 -printf '%T@ %p\n' 2>/dev/null | sort -n | cut -d' ' -f2; }

# The program's own words. Lines of a log begin with time, stream and a mark; klog writes E1217 for an error and F1217 for a fatal one.
complaint() {
  [ "$name" = kubelet ] || logs | xargs -r cut -d' ' -f4- > said
  if [ "$name" = kubelet ] || [ ! -s said ]; then
    journalctl -u kubelet.service -o cat --since "@$(stat -c %Y begun)" 2>/dev/null | grep -F "${name#kubelet}" > said
  fi
  {
    grep -E '^E[0-9]{4} |^error|"level":"error"' said
    [ "$url" = - ] || ask "$url" | grep -E '^\[-\]|"message"' | paste -sd ' ' | grep .
    grep -E '^F[0-9]{4} |^Error|^panic|^flag provided|^invalid value|"command failed"|"level":"(fatal|panic)"' said
  } | tail -n 1 | cut -c1-600
}

# await NAME: waits until a new process has the flags of its manifest and is healthy. Sets `reason` if it gives up.
# shellcheck disable=SC2154 # is_patient sets waited and slept
await() {
  load "$1"
  begin_wait
  # Until the program runs, it is the kubelet that works.
  while pid=$(process); is_patient "$limit" "${pid:-$(kubelet_process)}"; do
    if [ -z "$pid" ]; then
      # The kubelet starts a container again at once, and then after longer and longer pauses.
      if [ -z "$is_late" ] && [ "$(logs | wc -l)" -ge 2 ] && [ -z "$(process)" ]; then reason='ends with an error'; return 1; fi
      if [ "$slept" -ge 60 ] && [ -z "$(logs)" ]; then reason="did not start within $waited s"; return 1; fi
    elif has_flags "$pid"; then
      [ "$stays" != answered ] || [ -e taking-back ] || ! ask -o /dev/null "$url" || touch "stays/$name"
      if responds "$url" --max-time 10; then
        [ "$stays" = - ] || [ -e taking-back ] || touch "stays/$name"
        # Programs that need this one may have ended because it was late.
        [ "$waited" -lt 18 ] || is_late=yes
        return 0
      fi
    elif [ "$slept" -ge 20 ] && [ -n "$(process)" ]; then
      reason="runs with other flags than ${file##*/}; another file in ${file%/*} may declare the same pod"
      return 1
    fi
    sleep 0.3
  done
  reason="was not healthy after $waited s"
  return 1
}

await_all() {
  is_late=
  for one; do await "$one" || return 1; done
}

take_back() {
  paths='' again=''
  for one in $names; do
    load "$one"
    [ ! -e "stays/$name" ] || continue
    [ "$name" != kubelet ] || file=$(echo "$changed" | tr ' ' '\n' | grep "^${file%/*}/")
    for path in $file; do
      # Somebody may have repaired it after a reboot.
      if [ ! -e "previous$path" ] || ! cmp -s "new$path" "$path"; then continue; fi
      paths="$paths $path"
      if [ -e "previous$records$path" ]; then paths="$paths $records$path"; else rm -f "$records$path"; fi
      [ "$name" = kubelet ] || again="$again $name"
    done
  done
  systemctl stop kubelet.service
  # shellcheck disable=SC2086 # lists
  put previous $paths && restart $again || return 1
  echo "stays $(cd stays && find . -type f -printf '%f\n' | sort | paste -sd ' ')" >> failure
  healthy=$(for one in $names; do [ ! -e "healthy/$one" ] || echo "$one"; done)
  # shellcheck disable=SC2086 # a list
  if await_all $healthy; then echo 'taken-back healthy' >> failure; else echo "taken-back $name $reason: $(complaint)" >> failure; fi
}

# What restarts: programs with another manifest, and those that cannot recover by themselves soon. They may hold files that were deleted, or wait
# minutes before they connect to a replaced etcd member. A member that runs without a manifest has not handed over its work, and stays.
to_restart() {
  for one in $names; do
    load "$one"
    case $name in
      kubelet) ;;
      etcd) ! is_changed || [ ! -e "previous$file" ] || echo etcd ;;
      *) if is_changed || [ ! -e "healthy/$name" ]; then echo "$name"; fi ;;
    esac
  done
}

# Programs whose configuration changes, and the API server if it ran. If no static pod ran, they may need other machines that start later.
to_await() {
  [ -n "$(find ran -type f ! -name kubelet)" ] && [ -n "$(find previous -type f)" ] || return 0
  for one in $names; do
    load "$one"
    case $name in
      kubelet) echo kubelet ;;
      kube-apiserver) if [ -e "healthy/$name" ] || { [ -e "ran/$name" ] && is_changed && [ -e "previous$file" ]; }; then echo "$name"; fi ;;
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
    put new $(for path in $changed; do echo "$path $records$path"; done) && touch installed && restart $(to_restart) || exit 1
  fi
  [ -e begun ] || touch begun
  # shellcheck disable=SC2046 # a list
  ! await_all $(to_await) || { touch ended; exit 0; }
  printf 'program %s\nreason %s\ncomplaint %s\n' "$name" "$reason" "$(complaint)" > failure
  [ -e "healthy/$name" ] || { touch ended; exit 0; }
  touch taking-back
fi
take_back && touch ended
