#!/bin/sh
# Prints, in base64, a compressed tar archive of the keys and the configuration of this machine.
# Writes nothing on it.
#   paths  files and directories, one per line. Those that do not exist are left out
# The files that the flags of a static pod name are added, because the etcd data is useless without
# the keys of its Secrets.
: "${paths:?}"

# A flag names a path inside the container. The process's root shows which host file that is.
named_by_flags() {
  # shellcheck disable=SC2013 # Paths in /proc have no spaces.
  for process in $(grep -lsx kube-apiserver /proc/[0-9]*/comm | sed 's,/comm$,,'); do
    tr '\0' '\n' < "$process/cmdline" |
      sed -n 's,^--[a-z-]*\(file\|config\|certificate\|key\)=\(/.*\),\2,p' |
      while IFS= read -r path; do
      # shellcheck disable=SC3013 # POSIX since 2024, and in the sh of Debian and Red Hat before
      if [ "$process/root$path" -ef "$path" ]; then
        echo "$path"
      elif [ -f "$process/root$path" ]; then
        echo "$process/root$path"
      fi
    done
  done
}

without_contained() {
  LC_ALL=C sort -u |
    awk '{ for (folder in kept) if (index($0, folder "/") == 1) next; kept[$0]; print }'
}

list=$(
  { printf '%s\n' "$paths"; named_by_flags; } |
    while IFS= read -r path; do [ ! -e "$path" ] || echo "${path#/}"; done | without_contained
)
# kubeadm keeps copies of the etcd data in its directory tmp. Status 1 of tar: a file changed while
# it was read.
{
  printf '%s\n' "$list" |
    tar -C / --create --gzip --dereference --ignore-failed-read --verbatim-files-from \
    --exclude=etc/kubernetes/tmp \
    --exclude='*.log' --exclude='*.log.gz' --transform='s,^proc/[0-9]*/root/,kube-apiserver/,' \
    --files-from=-
  [ $? -le 1 ] || echo 'tar failed' >&2
} | base64
