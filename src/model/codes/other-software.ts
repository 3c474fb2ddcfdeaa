import type { CodeEntries } from '../problem.js'

/** Q440: other software on the hosts and on this computer. */
export const otherSoftwareCodes = {
  'Q4401 sudo-needs-terminal': {
    title: 'sudo requires a terminal',
    message: 'sudo on {address} has the option requiretty for {user}: {said}',
    remedy:
      "run on that machine: echo 'Defaults:{user} !requiretty' > /etc/sudoers.d/zz-quorate-terminal",
    explain: `quorate sends binaries and data to its commands, which a terminal would corrupt. So it
runs sudo without one. The suggested command turns the option off for this user only.`,
    exit: 5,
  },
  'Q4402 debian-packages-failed': {
    title: 'Could not download Debian packages',
    message: 'could not download {packages} of Debian {suite} from {mirror}: {output}',
    remedy:
      'check that this computer reaches the mirror, or name another one in QUORATE_DEBIAN_MIRROR',
    explain: `The kube-proxy image contains nft from Debian. quorate downloads it with apt-get, from
the Debian mirror of this computer and with its proxy settings. It installs nothing, and needs no
root.`,
    exit: 1,
  },
  'Q4403 debian-keys-too-old': {
    title: 'The Debian archive keys are too old',
    message: 'no key in {keyring} has signed Debian {suite} on {mirror}',
    remedy:
      'install a newer package debian-archive-keyring, or name a file with the current keys in QUORATE_DEBIAN_KEYRING',
    explain: `quorate uses only packages that Debian has signed. With older keys, it downloads the
current ones from an earlier suite, if the mirror still has that.
https://ftp-master.debian.org/keys.html lists all keys.`,
    exit: 2,
  },
  'Q4404 nft-sets-crash-kube-proxy': {
    title: 'Sets of nftables can crash kube-proxy',
    message:
      'nft {version} has sets or maps that are declared with "type": {sets}. Services will not work on this node if nft wrote them',
    remedy:
      'declare them with "typeof", for example "typeof ip saddr" instead of "type ipv4_addr", and load the rules again',
    explain: `The kube-proxy image that quorate compiles contains nft 1.0.6. It crashes if any table
has a set that nft 1.1.3 or later wrote with "type" (kubernetes/kubernetes#136786). The official
images from Kubernetes 1.36.3 on are not affected.`,
    exit: 2,
  },
  'Q4409 kubelet-flag-unknown': {
    title: 'The new kubelet does not know a flag',
    message: 'the new kubelet would not start with {flag} in /etc/default/kubelet',
    remedy: 'remove the flag from that file on {machine}, then run the same command again',
    explain: `Kubernetes removes deprecated flags in new versions. quorate tries your flags with the
uploaded kubelet before it installs that binary.`,
    exit: 2,
  },
} satisfies CodeEntries
