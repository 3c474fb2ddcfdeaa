#!/bin/sh
# Replaces the functions of apt.sh on a host that has dnf instead of apt.
if ! command -v apt-get > /dev/null 2>&1 && command -v dnf > /dev/null 2>&1; then
  packages_named() {
    for name; do
      case $name in
        conntrack) echo conntrack-tools ;;
        procps) echo procps-ng ;;
        iproute2) echo iproute ;;
        iptables) echo iptables-nft ;;
        nginx-light) echo nginx ;;
        nginx-common) echo nginx-core ;;
        libnginx-mod-stream) echo nginx-mod-stream ;;
        pacemaker-cli-utils) echo pacemaker-cli ;;
        pacemaker-common | pacemaker-resource-agents) ;;
        *) echo "${name##*|}" ;;
      esac
    done
  }
  package_is_installed() { rpm --quiet -q "$1"; }

  packages_server() {
    grep -qs '^proxy *= *[a-z]' /etc/dnf/dnf.conf ||
      sed -En 's,^(baseurl|mirrorlist|metalink) *= *https?://([^/:]*).*,\2,p' \
      /etc/yum.repos.d/*.repo | head -n 1
  }

  # rpm installs each package completely or not at all.
  packages_resume() { :; }

  dnf_yes() { dnf --assumeyes --quiet --setopt=install_weak_deps=False "$@" < /dev/null >&2; }
  packages_install() {
    # shellcheck disable=SC2046 # a list
    dnf_yes --setopt=exit_on_lock=True install $(packages_named "$@") && return
    case " $* " in
      *' pacemaker '*)
        echo 'Pacemaker is in the repository HighAvailability: dnf config-manager --set-enabled highavailability' >&2
        ;;
    esac
    return 1
  }

  packages_refresh() {
    timeout 120 dnf --assumeyes --quiet --refresh --setopt='*.skip_if_unavailable=False' makecache \
      < /dev/null > /dev/null 2>&1
  }

  packages_of_source() {
    rpm -qa --qf '%{SOURCERPM} %{NAME}\n' | sed -n "s/^$1-[^-]*-[^-]*\\.src\\.rpm //p"
  }

  packages_newer() {
    # An unreachable repository must not hide the versions of the others.
    # shellcheck disable=SC2046 # a list
    newer=$(dnf --assumeyes --quiet --setopt='*.skip_if_unavailable=True' repoquery --upgrades --latest-limit 1 --qf '%{name} %{evr}\n' \
      $(packages_named "$@") < /dev/null) || return
    echo "$newer" | while read -r name version; do
      # These names differ from those that the caller knows.
      [ -z "$name" ] || ! package_is_installed "$name" ||
        printf 'Part %s\nInst %s [%s] (%s dnf)\n' "$name" "$name" \
        "$(rpm -q --qf '%{EVR}' "$name")" "$version"
    done
  }

  # Without a name, dnf would upgrade the whole host. rpm keeps a configuration file that was
  # changed.
  packages_upgrade() { [ $# = 0 ] || dnf_yes --setopt='*.skip_if_unavailable=True' upgrade "$@"; }
  packages_download() { [ $# = 0 ] || packages_upgrade --downloadonly "$@"; }

  packages_have_edits() { rpm --verify "$@" 2> /dev/null | grep -q '^..5.* c /'; }
  packages_remove() { rpm --erase "$@" < /dev/null > /dev/null 2>&1; }
fi
