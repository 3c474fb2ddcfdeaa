#!/bin/sh
# Installs the packages that this host lacks. The services of new packages stay off until they are
# configured; every other service of the host keeps running. Requires the functions of
# guest/packages.
#   wanted   one line for each group: binaries, services or -, packages. Commas separate binaries
#            and services. A package A|B is the first that the distribution has
#   optional a binary and package that the host can do without. Installed only together with others,
#            when the repository is known to respond. Empty = none
#   archive  a repository from guest/lab/pack-repository.sh, which is used instead of those of the
#            host. Empty = none
: "${wanted:?}" "${archive?}"
set -eu

state=/var/lib/quorate

# Services that are masked during the installation. If this script is killed or the host reboots,
# they stay off, and the next run cleans up.
masked_list=$state/new-services
installed=$state/before/packages # with their services, for `quorate leave`
mkdir -p $state

finish() {
  while read -r unit; do
    systemctl unmask --quiet "$unit" || true
    systemctl disable --quiet "$unit" 2>/dev/null || true
  done < "$masked_list"
  rm -f "$masked_list"
}

missing=
record=
: > "$masked_list.next"
if [ -e "$masked_list" ]; then
  packages_require_unlocked
  missing=$(packages_resume)
  if [ -z "$missing" ]; then finish; else cat "$masked_list" > "$masked_list.next"; fi
fi

while read -r programs units packages; do
  is_missing=
  for program in $(echo "$programs" | tr , ' '); do
    command -v "$program" > /dev/null 2>&1 || is_missing=yes
  done

  [ -z "$is_missing" ] && continue
  missing="$missing $packages"

  # Packages and services that exist already belong to the user.
  new_packages=
  # shellcheck disable=SC2086 # a list
  for package in $(packages_named $packages); do
    package_is_installed "$package" || new_packages="$new_packages $package"
  done
  [ -z "$new_packages" ] || record="$record$units$new_packages
"
  for unit in $(echo "$units" | tr , ' '); do
    [ "$unit" = - ] || systemctl cat "$unit" > /dev/null 2>&1 || echo "$unit" >> "$masked_list.next"
  done
done << END
$wanted
END
if [ -z "$missing" ]; then
  rm -f "$masked_list.next"
  exit 0
fi

packages_require_unlocked
mv "$masked_list.next" "$masked_list"
while read -r unit; do systemctl mask --quiet "$unit" 2>/dev/null; done < "$masked_list"

if [ -n "$archive" ]; then
  repository=${archive%.tar}
  trap 'rm -rf "$archive" "$repository"' EXIT
  mkdir -p "$repository/lists/partial"
  tar -xf "$archive" -C "$repository"
  echo "deb [trusted=yes] file:$repository ./" > "$repository/sources.list"

  # Like its root file system, the packages of a lab machine are written without waiting for the
  # disk after each file.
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
if [ -z "$failed$archive" ] && [ -n "${optional:-}" ] && ! command -v "$optional" > /dev/null; then
  echo "- $optional" >> $installed
  packages_install "$optional" || sed -i "/^- $optional\$/d" $installed
fi

[ -z "$archive" ] || sync -f /usr
finish
[ -z "$failed" ]
