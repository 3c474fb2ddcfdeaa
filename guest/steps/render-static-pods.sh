#!/bin/sh
# Prints the versions of the files that kubeadm writes on a control plane, as lines "VERSION PATH BASE64": `live`, `written` (its record) and
# `wanted` (from a dry run of kubeadm). Changes nothing outside a temporary folder. Runs over SSH. Exit 3: kubeadm failed.
#   config    kubeadm's configuration file
#   patches   its folder of patches
#   replaced  lines "PATH BASE64": content that the dry run uses in place of the configuration file or a patch
#   unused    patches whose names have this text are left out, unless `replaced` has them; empty: none
#   skip      phases of `kubeadm init` that are not run
#   paths     files that kubeadm writes, separated by spaces
#   records   folder with their records
#   digests   file in which earlier versions of quorate recorded the digests of the manifests
: "${config:?}" "${patches:?}" "${replaced?}" "${unused?}" "${skip:?}" "${paths:?}" "${records:?}" "${digests:?}"

show() { [ ! -f "$3" ] || echo "$1 $2 $(base64 -w 0 "$3")"; }

show live "$digests" "$digests"
for path in $paths; do
  show live "$path" "$path"
  show written "$path" "$records$path"
done

work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
trap 'exit 143' HUP INT PIPE TERM
mkdir -p "$work$patches" "$work/result" || exit 1
[ ! -d "$patches" ] || cp -RL "$patches/." "$work$patches" || exit 1
[ -z "$unused" ] || rm -f "$work$patches"/*"$unused"* || exit 1
[ ! -f "$config" ] || cp "$config" "$work$config" || exit 1
while read -r path content; do
  [ -z "$path" ] || echo "$content" | base64 -d > "$work$path" || exit 1
done <<END
$replaced
END
sed -i "s|^  directory: $patches\$|  directory: $work$patches|" "$work$config" || exit 1
KUBEADM_INIT_DRYRUN_DIR=$work/result kubeadm init --dry-run --skip-phases="$skip" --config "$work$config" > /dev/null || exit 3
# Before 1.33, kubeadm makes a folder of its own in that one.
for made in "$work"/result/tmp/kubeadm-init-dryrun*/*; do [ ! -f "$made" ] || mv "$made" "$work/result/" || exit 1; done
[ -f "$work/result/kube-apiserver.yaml" ] || { echo "its dry run wrote no manifest for the API server" >&2; exit 3; }
# As in start-control-plane.sh.
[ ! -f "$work/result/kubeadm-flags.env" ] || sed -i 's/ --pod-infra-container-image=[^ "]*//' "$work/result/kubeadm-flags.env" || exit 1
for path in $paths; do show wanted "$path" "$work/result/${path##*/}"; done
