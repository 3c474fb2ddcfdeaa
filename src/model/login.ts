import type { SshAccess } from './cluster.js'

const host = '[A-Za-z0-9_][A-Za-z0-9._-]*'
const hop = `(?:${host}@)?${host}(?::\\d{1,5})?`
const loginPattern = new RegExp(`^(?:([^\\s-]\\S*)@)?(${host})(?::([1-9]\\d{0,4}))?$`)

/** One or more jump hosts, separated by commas. None can be mistaken for an ssh option. */
export const jumpPattern = new RegExp(`^${hop}(?:,${hop})*$`)

/** Parses HOST or USER@HOST, each with an optional :PORT. Undefined for anything else. */
export const parseLogin = (
  text: string,
): ({ address: string } & Pick<SshAccess, 'user' | 'port'>) | undefined => {
  const [, user, address, port] = loginPattern.exec(text) ?? []
  if (address === undefined || Number(port) > 65_535) return undefined

  return { address, ...(user ? { user } : {}), ...(port ? { port: Number(port) } : {}) }
}
