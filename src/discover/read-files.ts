import { limits } from '../doctor/limits.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'

/** `pattern` is a path on the host that may have wildcards; for the kind `name`, a host name. */
export interface FileQuery {
  /**
   * What to return: `text` is the content, `certificates` only its PEM certificates, `digest` its
   * hash, `blocks` the number of PEM blocks, and `mode` the permissions and owner. `name` resolves
   * a host name to its addresses.
   */
  kind: 'text' | 'certificates' | 'digest' | 'blocks' | 'mode' | 'name'
  pattern: string
}

export interface FileQueryResult<Q extends FileQuery> {
  query: Q
  path: string
  value: string
}

/**
 * Runs all queries on a host in one round trip. A file that does not exist has no result. Text is
 * truncated one byte after doctor's size limit, so that callers can tell that a file is too large.
 */
export const queryHostFiles = async <Q extends FileQuery>(
  machine: Machine,
  queries: readonly Q[],
  signal?: AbortSignal,
): Promise<FileQueryResult<Q>[]> => {
  const validQueries = queries.filter(({ kind, pattern }) =>
    (kind === 'name' ? /^\w[\w.-]*$/ : /^\/[^\t\n]*$/).test(pattern),
  )
  if (validQueries.length === 0) return []

  const queryLines = validQueries.map(({ kind, pattern }) => `${kind}\t${pattern}`).join('\n')
  const script = guestScript('discover/files.sh', {
    questions: queryLines,
    limit: limits.fileBytes,
  })
  const { stdout } = await machine.sh(script, signal ? { signal } : {})

  return stdout.split('\n').flatMap((line) => {
    const [queryNumber, path, value] = line.split('\t')
    const query = validQueries[Number(queryNumber) - 1]
    if (!query || path === undefined || value === undefined) return []

    const isEncoded = query.kind === 'text' || query.kind === 'certificates'
    return [
      {
        query,
        path,
        value: isEncoded ? Buffer.from(value, 'base64').toString('utf8') : value.trim(),
      },
    ]
  })
}
