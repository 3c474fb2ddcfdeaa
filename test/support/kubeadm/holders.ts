import { readFileSync } from 'node:fs'
import { onTestFinished } from 'vitest'
import { detectCgroups } from '../../../src/lab/detect-cgroups.js'
import { type Hosts, virtualIp } from './hosts.js'

/** The process id of a machine's systemd on this computer. */
const findInitPid = ({ lab }: Hosts, machine: string): number => {
  const isInit = (pid: number): boolean => {
    try {
      return /^Name:\tsystemd\n[\s\S]*^NSpid:.*\t1$/m.test(
        readFileSync(`/proc/${pid}/status`, 'utf8'),
      )
    } catch {
      return false
    }
  }

  const pid = detectCgroups(lab.paths.cgroup).listProcesses(machine).find(isInit)
  if (pid === undefined) throw new Error(`${machine} does not run`)

  return pid
}

/**
 * Watches which machines have the virtual IP, from outside of them. The returned function stops
 * watching and returns each change, such as ['lb-1', '', 'lb-2']; two holders at once are
 * 'lb-1+lb-2'.
 */
export const watchHolders = (cluster: Hosts, machines: readonly string[]): (() => string[]) => {
  const tables = machines.map((name) => ({
    name,
    path: `/proc/${findInitPid(cluster, name)}/net/fib_trie`,
  }))

  const readHolders = (): string =>
    tables
      .filter(({ path }) => readFileSync(path, 'utf8').includes(` ${virtualIp}\n`))
      .map(({ name }) => name)
      .join('+')

  const changes = [readHolders()]

  const poll = (): void => {
    // The address can move between the reads of two machines, but not twice.
    const holders = readHolders()
    if (holders !== changes.at(-1) && holders === readHolders()) changes.push(holders)
  }

  const timer = setInterval(poll, 20).unref()
  onTestFinished(() => clearInterval(timer))

  return () => {
    clearInterval(timer)
    poll()
    return changes
  }
}
