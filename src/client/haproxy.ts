import type { Machine } from '../machine/machine.js'
import type { BackendFacts } from '../model/observed.js'

export const adminSocket = '/run/haproxy/admin.sock'

/**
 * Splits a CSV line into fields. A quoted field may contain commas, and two quotes stand for one.
 */
const fieldsOf = (line: string): string[] => {
  const fields: string[] = []
  let field = ''
  let quoted = false

  for (let at = 0; at < line.length; at++) {
    const c = line[at]
    if (quoted) {
      if (c !== '"') {
        field += c
      } else if (line[at + 1] === '"') {
        field += '"'
        at++
      } else {
        quoted = false
      }
    } else if (c === '"') {
      quoted = true
    } else if (c === ',') {
      fields.push(field)
      field = ''
    } else {
      field += c
    }
  }

  fields.push(field)
  return fields
}

/**
 * Rows of haproxy's `show stat`, as records by column name ("pxname", "svname", "status"). Empty if
 * there is no header line.
 */
export const parseStat = (csv: string): Record<string, string>[] => {
  const lines = csv.split('\n').filter((line) => line.trim() !== '')
  const head = lines.findIndex((line) => line.startsWith('# '))
  if (head === -1) return []

  const names = fieldsOf((lines[head] ?? '').slice(2))
  return lines.slice(head + 1).map((line) => {
    const fields = fieldsOf(line)
    return Object.fromEntries(
      names.map((name, index) => [name, fields[index] ?? '']).filter(([name]) => name !== ''),
    )
  })
}

/** Servers of all backends, without haproxy's summary rows. */
export const backendsOf = (csv: string): BackendFacts[] =>
  parseStat(csv)
    .filter(
      (row) =>
        row.type === '2' ||
        (row.type === undefined && row.svname !== 'FRONTEND' && row.svname !== 'BACKEND'),
    )
    .map((row) => ({
      backend: row.pxname ?? '',
      server: row.svname ?? '',
      status: row.status ?? '',
      checkStatus: row.check_status ?? '',
    }))

/** Counters of haproxy, as CSV for `parseStat`. Empty if haproxy does not respond. */
export const haproxyStat = async (machine: Machine, timeoutMs: number): Promise<string> => {
  const script = `printf 'show stat\\n' | socat -t 2 - UNIX-CONNECT:${adminSocket}`
  return (await machine.sh(script, { timeoutMs, allowFailure: true })).stdout
}
