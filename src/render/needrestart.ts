import type { ManagedFile } from '../model/managed-file.js'
import { managers } from '../virtual-ip/managers.js'

const services = [
  'containerd',
  'etcd',
  'haproxy',
  'kubelet',
  'nginx',
  ...managers.flatMap(({ units }) => units.map((unit) => unit.replace('.service', ''))),
]

/**
 * On Ubuntu, needrestart restarts services after unattended updates of their libraries, on all
 * hosts in the same hour. This file exempts the cluster's services.
 */
export const needrestartFile: ManagedFile = {
  path: '/etc/needrestart/conf.d/quorate.conf',
  content: `# Written by quorate; changes here are overwritten.
# These services must not restart on several machines at once. To load new libraries: quorate machine reboot --all
$nrconf{override_rc}{qr(^(${services.join('|')}|quorate-[\\w-]+)\\.service$)} = 0;
`,
}
