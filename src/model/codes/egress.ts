import type { CodeEntries } from '../problem.js'

/** Q176 and Q453: registries, the HTTP proxy and further firewall ports. */
export const egressCodes = {
  'Q1760 invalid-registry': {
    title: 'Invalid registry setting',
    message: '{field}: {why}',
    remedy: 'correct it; quorate config explain spec.registries describes the fields',
    explain: `Each entry of spec.registries describes one host: its mirrors, its credentials and its
CA certificates. The credentials of a mirror belong in an entry for the host of that mirror.`,
    exit: 2,
  },
  'Q1761 invalid-proxy': {
    title: 'Invalid proxy setting',
    message: '{field}: {why}',
    remedy: 'correct or remove it; quorate config explain spec.proxy describes the fields',
    explain: `containerd pulls images through this proxy. The API servers can use it only if they
run on machines of this cluster, and if the proxy needs no password.`,
    exit: 2,
  },
  'Q1762 invalid-firewall-port': {
    title: 'Invalid firewall port',
    message: '{field}: {why}',
    remedy: 'write it like { port: 8000-8080, from: [10.0.0.0/8] }',
    explain:
      'Each entry opens a port or a range of ports, for addresses and subnets. Host names are not supported.',
    exit: 2,
  },
  'Q4530 password-kept': {
    title: 'Password not compared',
    message:
      'cannot read {field} from {source}: {reason}. Machines keep the password that they have',
    remedy:
      'to change the password, provide it and run {apply}. sudo passes a variable on with --preserve-env=NAME',
    explain: `The password of a registry, a proxy or the statistics page is needed only for a new
machine, and when their settings change. So operators who do not have it can make all other
changes.`,
    exit: 1,
  },
  'Q4531 owner-has-mirrors': {
    title: 'containerd has mirrors of its own',
    message: '{path} has registry.mirrors, which containerd rejects together with spec.registries',
    remedy:
      'move these mirrors to spec.registries, delete them from {path} without restarting containerd, then run {apply}',
    explain: `containerd reads mirrors either from its configuration file, which is deprecated, or
from a directory for each registry. spec.registries uses directories. Your own directories, such as
those in /etc/containerd/certs.d, stay in use.`,
    exit: 1,
  },
  'Q4532 owner-verifies-images': {
    title: 'containerd verifies images',
    message: 'with spec.registries, containerd would no longer run the image verifiers in {path}',
    remedy: 'remove spec.registries, and configure the registries in /etc/containerd on each host',
    explain: `containerd searches several directories for a registry only with use_local_image_pull,
which spec.registries sets. Such pulls do not run image verifiers.`,
    exit: 1,
  },
  'Q4533 firewalld-ports-stay-closed': {
    title: 'firewalld ignores additional ports',
    message:
      'firewalld manages the firewall, so spec.firewall.ports does not open {ports} for clients outside the cluster',
    remedy:
      'open them with firewall-cmd --permanent --add-port, or with --add-rich-rule for single sources, then run firewall-cmd --reload',
    explain: 'firewalld does not allow other tools to change its rules.',
    exit: 1,
  },
} satisfies CodeEntries
