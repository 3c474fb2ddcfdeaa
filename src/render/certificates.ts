// Renders the systemd timer and scripts with which control planes renew their own certificates.
// They can, because they have the CA keys.

import { lifetimes } from '../config/lifetimes.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { guestFile } from '../package.js'
import { kubeadmConfigPath } from './kubeadm.js'

export const certificatesTimer = 'quorate-certificates.timer'

/**
 * Staggers the control planes, so that they do not restart together: from 03:00 on, a quarter of an
 * hour apart; in tests, a quarter of a minute.
 */
const formatOnCalendar = (position: number): string => {
  const quarter = String((position % 4) * 15).padStart(2, '0')
  return lifetimes.checkEvery === 'day'
    ? `0${3 + (Math.floor(position / 4) % 6)}:${quarter}`
    : `*:*:${quarter}`
}

/**
 * The kubelet unit starts the
 * timer. `position` is the index of this machine among the control planes.
 */
export const certificateRenewalFiles = (position: number): ManagedFile[] => [
  {
    path: `${libexec}/renew-certificates`,
    content: guestFile('services/renew-certificates.sh'),
    mode: 0o755,
  },
  {
    path: `${libexec}/reload-kubeconfigs`,
    content: `${guestFile('faults/functions.sh')}\n${guestFile('steps/reload-kubeconfigs.sh')}`,
    mode: 0o755,
  },
  {
    path: '/etc/systemd/system/quorate-certificates.service',
    content: `[Unit]
Description=Renews certificates of the control plane that expire soon

[Service]
Type=oneshot
Environment=RENEW_SECONDS=${lifetimes.selfRenewMs / 1000} LIFE_SECONDS=${lifetimes.leafMs / 1000} CONFIG=${kubeadmConfigPath}
ExecStart=${libexec}/renew-certificates
Restart=on-failure
RestartSec=1min
`,
  },
  {
    path: `/etc/systemd/system/${certificatesTimer}`,
    unit: certificatesTimer,
    content: `[Unit]
Description=Regular check for certificates that expire soon

[Timer]
# Another time on each machine, so that they restart programs one after another.
OnCalendar=${formatOnCalendar(position)}
AccuracySec=1s
# After a time without power, at once.
Persistent=yes
`,
  },
]
