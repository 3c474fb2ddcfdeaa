import { statSync } from 'node:fs'
import { mkdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { fallBackTo } from '../base/trace.js'
import { shellQuote } from '../machine/process.js'
import { runLocked } from './locks.js'
import type { MachineKeys } from './machine-root.js'
import type { LabPaths } from './paths.js'

const getFileSize = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0

const ensureKeyPair = async (paths: LabPaths, path: string, comment: string): Promise<void> => {
  // Check the size, because a power failure of the computer can leave empty files.
  if (getFileSize(path) > 0 && getFileSize(`${path}.pub`) > 0) return

  const key = shellQuote(path)
  const newKey = shellQuote(`${path}.new`)
  const script = `rm -f ${newKey} ${newKey}.pub; ssh-keygen -q -t ed25519 -N '' -C ${shellQuote(comment)} -f ${newKey} && mv ${newKey}.pub ${key}.pub && mv ${newKey} ${key}`
  await runLocked(paths, `key-${basename(path)}`, script)
}

/** The private host key that a machine gets when it is created. */
export const getHostKeyPath = (paths: LabPaths, machine: string): string =>
  join(paths.dir, 'keys', machine)

/**
 * Creates the lab's SSH client key, and a host key for each machine in advance, so that host keys
 * are verified as on real hosts.
 */
export const ensureLabKeys = async (
  paths: LabPaths,
  machines: readonly { name: string; address: string }[],
): Promise<Map<string, MachineKeys>> => {
  await mkdir(join(paths.dir, 'keys'), { recursive: true, mode: 0o700 })
  await Promise.all([
    ensureKeyPair(paths, paths.identity, 'quorate lab'),
    ...machines.map(({ name }) => ensureKeyPair(paths, getHostKeyPath(paths, name), name)),
  ])

  const authorizedKey = await readFile(`${paths.identity}.pub`, 'utf8')
  const keys = new Map<string, MachineKeys>()

  // Keep the keys of machines that leave the cluster, because quorate still connects to them.
  const previousLines = (await readFile(paths.knownHosts, 'utf8').catch(fallBackTo(''))).split('\n')
  const knownHosts = previousLines.filter(
    (line) => line !== '' && !machines.some((machine) => line.startsWith(`${machine.address} `)),
  )

  for (const machine of machines) {
    const path = getHostKeyPath(paths, machine.name)
    const hostKey = await readFile(path, 'utf8')
    const hostKeyPublic = await readFile(`${path}.pub`, 'utf8')
    keys.set(machine.name, { hostKey, hostKeyPublic, authorizedKey })
    knownHosts.push(`${machine.address} ${hostKeyPublic.split(' ').slice(0, 2).join(' ')}`)
  }

  await replaceFile(paths.knownHosts, `${knownHosts.join('\n')}\n`, { durable: false })
  return keys
}
