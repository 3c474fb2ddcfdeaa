// Reads and parses haproxy's `show stat` output, which has the health of each backend server.

import { groupBy } from '../base/group-by.js'
import type { Machine } from '../machine/machine.js'
import type { BackendFacts } from '../model/observed.js'

export const adminSocket = '/run/haproxy/admin.sock'

/**
 * Splits a CSV line into fields. A quoted field may contain commas, and two quotes stand for one.
 */
const splitCsvLine = (line: string): string[] => {
  const fields: string[] = []
  let field = ''
  let inQuotes = false

  for (let i = 0; i < line.length; i++) {
    const character = line[i]
    if (inQuotes) {
      if (character !== '"') {
        field += character
      } else if (line[i + 1] === '"') {
        field += '"'
        i++
      } else {
        inQuotes = false
      }
    } else if (character === '"') {
      inQuotes = true
    } else if (character === ',') {
      fields.push(field)
      field = ''
    } else {
      field += character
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
  const headerIndex = lines.findIndex((line) => line.startsWith('# '))
  if (headerIndex === -1) return []

  const columns = splitCsvLine((lines[headerIndex] ?? '').slice(2))
  return lines.slice(headerIndex + 1).map((line) => {
    const fields = splitCsvLine(line)
    return Object.fromEntries(
      columns.map((name, index) => [name, fields[index] ?? '']).filter(([name]) => name !== ''),
    )
  })
}

const isServerRow = (row: Record<string, string>): boolean => {
  // In the `type` column, 2 means a server.
  if (row.type !== undefined) return row.type === '2'
  return row.svname !== 'FRONTEND' && row.svname !== 'BACKEND'
}

const toBackendFacts = (row: Record<string, string>): BackendFacts => ({
  backend: row.pxname ?? '',
  server: row.svname ?? '',
  status: row.status ?? '',
  // An asterisk precedes the last result while the next check runs.
  checkStatus: (row.check_status ?? '').replace(/^\* /, ''),
  ...(Number(row.check_code) > 0 ? { checkCode: Number(row.check_code) } : {}),
  ...(row.last_chk ? { checkMessage: row.last_chk } : {}),
})

/**
 * Servers of all backends, without haproxy's summary rows. If the text has several readings, the
 * first one with an HTTP status counts.
 */
export const parseHaproxyBackends = (csv: string): BackendFacts[] => {
  const rows = parseStat(csv).filter(isServerRow).map(toBackendFacts)
  const readings = groupBy(rows, ({ backend, server }) => `${backend}/${server}`)

  return [...readings.values()].flatMap(
    (list) => list.find((row) => row.checkCode) ?? list[0] ?? [],
  )
}

/** Counters of haproxy, as CSV for `parseStat`. Empty if haproxy does not respond. */
export const readHaproxyStat = async (machine: Machine, timeoutMs: number): Promise<string> => {
  const script = `printf 'show stat\\n' | socat -t 2 - UNIX-CONNECT:${adminSocket}`
  return (await machine.sh(script, { timeoutMs, allowFailure: true })).stdout
}
