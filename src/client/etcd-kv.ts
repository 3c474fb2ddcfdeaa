// Encodes and decodes key-value requests for etcd's JSON gateway. `Raw` types are its wire format.

import { decodeBytes, encodeBytes, getPrefixRangeEnd, parseInt64 } from './etcd-value.js'

export interface KeyValue {
  key: string
  value: Buffer
  createRevision: number
  modRevision: number
  /** Writes since the key was created; 0 = deleted. */
  version: number
}

export interface RawKeyValue {
  key?: string
  value?: string
  create_revision?: string
  mod_revision?: string
  version?: string
}

export const parseKeyValue = (raw: RawKeyValue): KeyValue => ({
  key: decodeBytes(raw.key).toString('utf8'),
  value: decodeBytes(raw.value),
  createRevision: parseInt64(raw.create_revision),
  modRevision: parseInt64(raw.mod_revision),
  version: parseInt64(raw.version),
})

export interface RangeOptions {
  /** All keys that start with the key. */
  prefix?: boolean
  rangeEnd?: string
  /** Read this member's own state without a quorum. It may be stale. */
  serializable?: boolean
  revision?: number
  limit?: number
  keysOnly?: boolean
  countOnly?: boolean
}

/** The `range_end` field of a request. Empty if the request is for a single key. */
export const encodeRangeEnd = (
  key: string,
  { prefix, rangeEnd }: Pick<RangeOptions, 'prefix' | 'rangeEnd'>,
): { range_end?: string } => {
  if (prefix) return { range_end: getPrefixRangeEnd(key).toString('base64') }
  return rangeEnd ? { range_end: encodeBytes(rangeEnd) } : {}
}

export const encodeRangeRequest = (
  key: string,
  options: RangeOptions,
): Record<string, unknown> => ({
  key: encodeBytes(key),
  ...encodeRangeEnd(key, options),
  ...(options.serializable ? { serializable: true } : {}),
  ...(options.revision ? { revision: options.revision } : {}),
  ...(options.limit ? { limit: options.limit } : {}),
  ...(options.keysOnly ? { keys_only: true } : {}),
  ...(options.countOnly ? { count_only: true } : {}),
})

/**
 * A condition of a transaction. `mod`, `create` and `version` compare numbers, `value` compares
 * bytes.
 */
export interface Compare {
  key: string
  target: 'mod' | 'create' | 'version' | 'value'
  op?: '=' | '>' | '<' | '!='
  to: number | string | Uint8Array
}

export type Operation =
  | { put: string; value: string | Uint8Array }
  | { range: string; options?: RangeOptions }
  | { remove: string; prefix?: boolean }

const compareResults = { '=': 'EQUAL', '>': 'GREATER', '<': 'LESS', '!=': 'NOT_EQUAL' } as const

export const encodeCompare = ({ key, target, op = '=', to }: Compare): Record<string, unknown> => {
  const commonFields = { key: encodeBytes(key), result: compareResults[op] }
  if (target === 'value') {
    return {
      ...commonFields,
      target: 'VALUE',
      value: encodeBytes(typeof to === 'number' ? String(to) : to),
    }
  }
  if (target === 'mod') return { ...commonFields, target: 'MOD', mod_revision: Number(to) }
  if (target === 'create') return { ...commonFields, target: 'CREATE', create_revision: Number(to) }

  return { ...commonFields, target: 'VERSION', version: Number(to) }
}

export const encodeTxnOperation = (operation: Operation): Record<string, unknown> => {
  if ('put' in operation) {
    return { request_put: { key: encodeBytes(operation.put), value: encodeBytes(operation.value) } }
  }
  if ('range' in operation) {
    return { request_range: encodeRangeRequest(operation.range, operation.options ?? {}) }
  }

  return {
    request_delete_range: {
      key: encodeBytes(operation.remove),
      ...(operation.prefix
        ? { range_end: getPrefixRangeEnd(operation.remove).toString('base64') }
        : {}),
    },
  }
}
