import { formatMs } from '../../drill/report/format.js'
import type { ClientStats } from '../../model/event.js'
import { formatTable } from '../output/table.js'
import type { Style } from './topology.js'

/** Renders what clients measured during a change, one row for each client class. */
export const renderClientMeasurements = (
  clients: readonly ClientStats[],
  { palette }: Style,
): string[] => {
  if (clients.length === 0) return []

  const rows = clients.map(({ name, requests, failed, longestMs }) => [
    name,
    String(requests),
    failed === 0 ? palette.green('0') : palette.yellow(String(failed)),
    failed === 0 ? '-' : formatMs(longestMs),
  ])

  const causes = clients.flatMap(({ name, causes = [] }) =>
    causes.map((cause) => `${name}: ${cause}`),
  )
  return [
    ...formatTable(['CLIENTS', 'REQUESTS', 'FAILED', 'LONGEST OUTAGE'], rows).trimEnd().split('\n'),
    ...causes,
  ]
}
