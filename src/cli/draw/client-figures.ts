import { milliseconds } from '../../drill/report/format.js'
import type { ClientFigures } from '../../model/event.js'
import { table } from '../output/table.js'
import type { Style } from './topology.js'

/** Renders what clients measured during a change, one row for each client class. */
export const clientLines = (clients: readonly ClientFigures[], { palette }: Style): string[] => {
  if (clients.length === 0) return []

  const rows = clients.map(({ name, requests, failed, longestMs }) => [
    name,
    String(requests),
    failed === 0 ? palette.green('0') : palette.yellow(String(failed)),
    failed === 0 ? '-' : milliseconds(longestMs),
  ])

  const causes = clients.flatMap(({ name, causes = [] }) =>
    causes.map((cause) => `${name}: ${cause}`),
  )
  return [
    ...table(['CLIENTS', 'REQUESTS', 'FAILED', 'LONGEST OUTAGE'], rows).trimEnd().split('\n'),
    ...causes,
  ]
}
