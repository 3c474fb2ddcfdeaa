import { libexec, type ManagedFile } from '../model/managed-file.js'
import { guestFile } from '../package.js'

/**
 * A service of a control plane that runs all the time, and rejects connections with a table of
 * nftables.
 */
interface GateService {
  unit: string
  /** Of its script in guest/services/, which explains it and its variables. */
  name: string
  description: string
  variables: string
  /** The variables that are times. */
  seconds: string
  table: string
}

export const gateServiceFiles = ({
  unit,
  name,
  description,
  variables,
  seconds,
  table,
}: GateService): ManagedFile[] => {
  const script = `${libexec}/${name}`
  const content = `[Unit]
Description=${description}
StartLimitIntervalSec=0

[Service]
Environment=${variables}
# Seconds.
Environment=${seconds}
ExecStart=${script}
ExecStopPost=-/usr/sbin/nft delete table inet ${table}
Restart=always
RestartSec=1s

[Install]
WantedBy=multi-user.target
`

  return [
    { path: script, content: guestFile(`services/${name}.pl`), mode: 0o755, unit },
    { path: `/etc/systemd/system/${unit}`, content, unit },
  ]
}
