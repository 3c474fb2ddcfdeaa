import { libexec, type ManagedFile } from '../model/managed-file.js'
import { guestFile } from '../package.js'

/** A long-running control plane service that rejects connections through an nftables table. */
interface GateService {
  unit: string
  /** Name of the script in guest/services/, which documents the service and its variables. */
  name: string
  description: string
  /** Environment variables, as space-separated NAME=value pairs. */
  variables: string
  /** The variables that are durations in seconds. */
  seconds: string
  /** The nftables table, which is deleted when the service stops. */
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
