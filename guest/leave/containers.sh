#!/bin/sh
# Container functions for guest/leave/remove-cluster.sh. `quorate leave` also runs
# containers_to_restart over SSH, to announce the restarts beforehand.

# kill_containers ARGUMENTS: kills the containers whose shims have these arguments.
kill_containers() {
  for shim in $(pgrep --ns $$ --nslist pid -f "containerd-shim.* $1 "); do
    # shellcheck disable=SC2046 # a list
    kill -9 $(cat "/proc/$shim/task/"*/children 2>/dev/null) 2>/dev/null
    kill -9 "$shim" 2>/dev/null
  done
}

# containers_continue: whether the user's containerd can take over containers that started after the
# installation. They have quorate's shim, and only containerd 2 can connect to it.
containers_continue() {
  ! for program in /usr/bin/containerd /usr/local/bin/containerd.before-quorate; do "$program" \
    --version 2>/dev/null; done | grep -q ' v\?1\.'
}

tasks=/run/containerd/io.containerd.runtime.v2.task

# containers_to_restart: prints the IDs of Docker's containers that the user's containerd cannot
# take over.
containers_to_restart() {
  ! containers_continue || return 0
  for id in $(timeout 10 docker ps --quiet --no-trunc 2>/dev/null); do
    [ ! -e "$tasks/moby/$id/bootstrap.json" ] || [ -e "$tasks/moby/$id/address" ] || echo "$id"
  done
}

# stop_containerd DIRECTORY: stops quorate's containerd while other services use it. The directory
# then has a file for each of Docker's containers that has to start again.
stop_containerd() {
  mkdir -p "$1"
  ids=$(containers_to_restart)
  for id in $ids; do : > "$1/$id"; done

  # Docker deletes containers with --rm when it stops them, so these are killed. So are those that a
  # service has started again in the meantime.
  # shellcheck disable=SC2086 # a list
  [ -z "$ids" ] ||
    docker inspect --format '{{if not .HostConfig.AutoRemove}}{{.Id}}{{end}}' $ids |
    xargs -r docker stop > /dev/null
  systemctl stop containerd.service

  # Without this file, the user's containerd finds its own shim.
  for id in $(containers_to_restart); do
    : > "$1/$id"
    kill_containers "-id $id"
    rm -f "$tasks/moby/$id/shim-binary-path"
  done

  ! containers_continue ||
    grep -lsxF /usr/local/bin/containerd-shim-runc-v2 $tasks/*/*/shim-binary-path | xargs -r rm
}
