// Renders the endings of the commands that take machines out of service.

import { plural } from '../../drill/report/format.js'
import type { RebootResult } from '../../operate/commands/reboot.js'
import { formatElapsed } from '../duration.js'
import { formatMachineList } from './differences.js'
import { formatCommand, renderEnding, suggestStatus } from './ending.js'
import type { Style } from './topology.js'

export const renderRebootResult = (
  { machines, ms, clients, checks }: RebootResult,
  file: string | undefined,
  style: Style,
): string[] => {
  const outcome =
    machines.length > 0
      ? `Rebooted ${formatMachineList(machines)}`
      : 'No machine was left to reboot'
  const next = [suggestStatus(file)]

  return renderEnding({ outcome, details: [formatElapsed(ms)], clients, checks, next }, style)
}

export const describeDrain = (machine: string, pods: number, file: string | undefined): string => {
  const uncordon = formatCommand(`machine uncordon ${machine}`, file)
  return `${machine} is drained: ${plural(pods, 'pod')} moved. To use it again: ${uncordon}`
}
