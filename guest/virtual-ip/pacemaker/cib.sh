#!/bin/sh
# Compares Pacemaker's configuration with the wanted one, or applies that in one transaction. Elements whose id does not start with
# `quorate-` stay as they are. Runs over SSH on one member.
#   verb     await    waits until `members` are online
#            compare  prints a reason if apply would change something
#            apply    changes it
#            holders  waits until all of quorate's resources run, then prints the name of the node of each
#   cib      the wanted <configuration>
#   members  await: names of nodes
#   ready    await: a node attribute that must be 1 on each of them. Can be empty
: "${verb:?}" "${cib:?}" "${members=}" "${ready=}"
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

within_a_minute() {
  what=$1
  shift
  end=$(($(date +%s) + 60))
  until "$@" >/dev/null 2>&1; do
    [ "$(date +%s)" -lt $end ] || { echo "$what: crm_mon -1Af" >&2; exit 1; }
    sleep 0.2
  done
}

own="/cib/configuration/*/*[starts-with(@id,'quorate-')]"
own_in() { CIB_file=$dir/$1 cibadmin --query --xpath "$own" 2>/dev/null || true; }

# Leaves the two versions in $dir.
is_same() {
  cibadmin --query > "$dir/live" || exit 1
  cp "$dir/live" "$dir/wanted"
  before=$(own_in live)
  [ -z "$before" ] || CIB_file=$dir/wanted cibadmin --delete-all --force --xpath "$own" || exit 1
  printf %s "$cib" | CIB_file=$dir/wanted cibadmin --modify --scope configuration --xml-pipe || exit 1
  [ "$before" = "$(own_in wanted)" ]
}

is_online() {
  is_ready=''
  [ -z "$ready" ] || is_ready="//nvpair[@name='$ready'][@value='1']"
  cibadmin --query --xpath "/cib[@dc-uuid]/status/node_state[@uname='$1'][@join='member']$is_ready"
}

all_run() {
  crm_mon --output-as=xml --inactive > "$dir/status" || return
  grep '<resource id="quorate-' "$dir/status" > "$dir/own" && ! grep -qv 'role="Started".* active="true"' "$dir/own" && ! grep -q 'pending=' "$dir/own"
}

case $verb in
  await) for member in $members; do within_a_minute "$member is not ready in Pacemaker" is_online "$member"; done ;;
  compare)
    if ! cibadmin --query --no-children >/dev/null 2>&1; then
      echo 'Pacemaker does not answer'
    elif ! is_same; then
      echo 'the resources of Pacemaker differ'
    fi
    ;;
  apply)
    is_same && exit
    # Status 1 means that they differ.
    crm_diff --no-version --original "$dir/live" --new "$dir/wanted" > "$dir/patch" || [ $? = 1 ]
    cibadmin --patch --xml-file "$dir/patch"
    ;;
  holders)
    within_a_minute 'Pacemaker starts the virtual IP on no balancer' all_run
    sed -n '/<resource id="quorate-/{n;s/.*<node name="\([^"]*\)".*/\1/p;}' "$dir/status"
    ;;
esac
