import type { Operation, WatchEvent } from './types.js'

const formatTime = (ms: number): string => `${(ms / 1000).toFixed(3)} s`

/** Quotes a stored value for a message, shortened to 40 characters. */
export const valueInWords = (value: string | null | undefined): string => {
  if (value === null || value === undefined) return 'nothing'
  return value.length > 40 ? `"${value.slice(0, 39)}…"` : `"${value}"`
}

const describeResult = (op: Operation): string => {
  const error = op.error ? ` (${op.error})` : ''
  if (op.outcome === 'failed') return `refused${error}`
  if (op.outcome === 'unknown') return `without answer${error}`

  const revision = op.revision === undefined ? '' : ` at revision ${op.revision}`
  const hasOnlyStoreRevision = op.revision === undefined && op.storeRevision !== undefined
  const store = hasOnlyStoreRevision ? ` at store revision ${op.storeRevision}` : ''

  if (op.kind === 'read') return `returned ${valueInWords(op.observedValue)}${revision}${store}`
  if (op.kind === 'list') return `returned ${Object.keys(op.items ?? {}).length} items${store}`
  return `acknowledged${revision}${store}`
}

/**
 * Describes an operation: `update w17 by c3 of k via cp-1, 1.200 s to 1.204 s, acknowledged at
 * revision 812`.
 */
export const operationInWords = (op: Operation): string => {
  const subject = `${op.kind} ${op.id} by ${op.client} of ${op.key}`
  const value = op.value === undefined ? '' : ` to ${valueInWords(op.value)}`
  const precondition =
    op.expectedRevision === undefined ? '' : ` if still at revision ${op.expectedRevision}`
  const timing = `${formatTime(op.startMs)} to ${formatTime(op.endMs)} via ${op.endpoint}`

  return `${subject}${value}${precondition}, ${timing}, ${describeResult(op)}`
}

const describeEventAction = ({ type, key, value }: WatchEvent): string => {
  if (type !== 'added' && type !== 'modified' && type !== 'deleted') return type
  if (type === 'deleted' || value === undefined) return `received ${type} ${key}`
  return `received ${type} ${key} ${valueInWords(value)}`
}

/**
 * Describes a watch event: `watcher w1 received modified k "v" at revision 812 as number 40, 1.204
 * s`.
 */
export const eventInWords = (event: WatchEvent): string => {
  const action = describeEventAction(event)
  return `watcher ${event.watcher} ${action} at revision ${event.revision} as number ${event.seq}, ${formatTime(event.atMs)}`
}
