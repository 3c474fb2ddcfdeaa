#!/bin/sh
# The package manager interface of the other scripts, implemented for apt. dnf.sh has the same
# functions. All take Debian package names, where A|B means the first that the distribution has.
#   lock_holder  the text of lock-holder.pl

# Ends the script if another process uses apt or dnf. src/machine/package-lock.ts recognizes the
# message, waits for that process, and runs the script again.
packages_require_unlocked() {
  [ -n "$(perl -e "${lock_holder:?}")" ] || return 0
  echo 'Could not get lock of the package manager' >&2
  exit 1
}

# The names on this host, with all alternatives.
packages_named() { echo "$*" | tr '|' ' '; }
package_is_installed() { dpkg-query -s "$1" 2> /dev/null | grep -q '^Status: .* installed$'; }

# The name of the server from which packages come. Empty with a proxy.
packages_server() {
  # shellcheck disable=SC2016 # a field of apt
  apt-config dump | grep -q '^Acquire::http::Proxy "[^"]' ||
    apt-get indextargets --format '$(URI)' | sed -n 's,^https*://\([^/:]*\).*,\1,p' | head -n 1
}

# Completes an interrupted installation. If it cannot, it prints what the next installation needs as
# an argument.
packages_resume() {
  # Some packages were unpacked before those that they depend on.
  DEBIAN_FRONTEND=noninteractive dpkg --configure -a >&2 || echo --fix-broken
}

apt_install() {
  chosen=
  for names; do
    while [ "$names" != "${names#*|}" ] &&
      ! LC_ALL=C apt-cache policy "${names%%|*}" | grep -q 'Candidate: [0-9]'; do
      names=${names#*|}
    done
    chosen="$chosen ${names%%|*}"
  done

  # needrestart would restart services of the host after an upgrade of a library.
  # shellcheck disable=SC2086 # a list of packages
  LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
    apt-get install -y -qq --no-install-recommends --no-remove $chosen < /dev/null >&2
}

packages_install() {
  apt_install "$@" || { LC_ALL=C apt-get update -qq < /dev/null >&2 && apt_install "$@"; }
}

# Reads the lists of all repositories. Fails if one does not respond.
packages_refresh() {
  timeout 120 apt-get update -qq -o APT::Update::Error-Mode=any < /dev/null > /dev/null 2>&1
}

# The installed packages that were built from one source package.
# shellcheck disable=SC2016 # a format of dpkg
packages_of_source() { dpkg-query -W -f '${source:Package} ${Package}\n' | sed -n "s/^$1 //p"; }

# Prints the lines Inst and Conf of install/newer-packages.sh, for those of the packages that are
# installed.
packages_newer() {
  # shellcheck disable=SC2016 # a format of dpkg
  installed=$(
    dpkg-query -W -f '${db:Status-Status} ${Package}\n' "$@" 2> /dev/null |
      sed -En 's/^(installed|unpacked|half-|triggers-)\S* //p'
  )
  [ -n "$installed" ] || return 0
  # shellcheck disable=SC2086 # a list
  changes=$(
    apt-get install --simulate -y --only-upgrade --no-remove \
      --no-install-recommends $installed < /dev/null
  ) || return
  echo "$changes" | sed -n '/^Inst /p; /^Conf /p'
}

# The configuration files belong to quorate, so new ones of a package are not used.
packages_upgrade() {
  DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get install -y -q --only-upgrade \
    --no-remove --no-install-recommends \
    -o DPkg::Lock::Timeout=120 -o Dpkg::Options::=--force-confdef \
    -o Dpkg::Options::=--force-confold "$@"
}

# Does all that `packages_upgrade` can do before a service stops.
packages_download() {
  DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 dpkg --force-confdef --force-confold \
    --configure -a && packages_upgrade --download-only "$@"
}

packages_have_edits() { dpkg --verify "$@" 2> /dev/null | grep -q '^..5.* c /'; }
# Fails if other packages need them.
packages_remove() { DEBIAN_FRONTEND=noninteractive dpkg --purge "$@" < /dev/null > /dev/null 2>&1; }
