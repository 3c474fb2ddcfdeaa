#!/bin/sh
# Installs the packages that this host lacks. The services of new packages stay off until they are configured; every other service
# of the host keeps running. Requires the functions of guest/packages.
#   wanted   one line for each group: programs, services or -, packages. Commas separate programs and services. A package A|B is the first
#            that the distribution has
#   archive  a repository from guest/lab/pack-repository.sh, which is used instead of those of the host. Empty = none
: "${wanted:?}" "${archive?}"
set -eu
state=/var/lib/quorate
# Services that are masked during the installation. If this script is killed or the host reboots, they stay off, and the next run cleans up.
mark=$state/new-services
installed=$state/before/packages # with their services, for `quorate leave`
mkdir -p $state

finish() {
  while read -r unit; do
    systemctl unmask --quiet "$unit" || true
    systemctl disable --quiet "$unit" 2>/dev/null || true
  done < "$mark"
  rm -f "$mark"
}

missing=
record=
: > "$mark.next"
if [ -e "$mark" ]; then
  missing=$(packages_resume)
  if [ -z "$missing" ]; then finish; else cat "$mark" > "$mark.next"; fi
fi

while read -r programs units packages; do
  lacks=
  for program in $(echo "$programs" | tr , ' '); do command -v "$program" > /dev/null 2>&1 || lacks=yes; done
  [ -z "$lacks" ] && continue
  missing="$missing $packages"
  # Packages and services that exist already belong to the owner of the host.
  new=
  # shellcheck disable=SC2086 # a list
  for package in $(packages_named $packages); do package_is_installed "$package" || new="$new $package"; done
  [ -z "$new" ] || record="$record$units$new
"
  for unit in $(echo "$units" | tr , ' '); do
    [ "$unit" = - ] || systemctl cat "$unit" > /dev/null 2>&1 || echo "$unit" >> "$mark.next"
  done
done << END
$wanted
END
if [ -z "$missing" ]; then
  rm -f "$mark.next"
  exit 0
fi

mv "$mark.next" "$mark"
while read -r unit; do systemctl mask --quiet "$unit" 2>/dev/null; done < "$mark"

if [ -n "$archive" ]; then
  repository=${archive%.tar}
  trap 'rm -rf "$archive" "$repository"' EXIT
  mkdir -p "$repository/lists/partial"
  tar -xf "$archive" -C "$repository"
  echo "deb [trusted=yes] file:$repository ./" > "$repository/sources.list"
  # Like its root file system, the packages of a lab machine are written without waiting for the disk after each file.
  cat > "$repository/apt.conf" << END
Dir::Etc::SourceList "$repository/sources.list";
Dir::Etc::SourceParts "-";
Dir::State::Lists "$repository/lists";
APT::Sandbox::User "root";
DPkg::Options { "--force-unsafe-io"; };
END
  export APT_CONFIG="$repository/apt.conf"
fi

failed=
printf %s "$record" >> $installed
# shellcheck disable=SC2086 # a list
packages_install $missing || failed=yes
[ -z "$archive" ] || sync -f /usr
finish
[ -z "$failed" ]
