import { readdir, readlink, stat } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { signalPid } from '../base/signal-pid.js'
import { discardError, fallBackTo } from '../base/trace.js'

/** Inode number of the network namespace that is mounted at a path. Undefined if there is none. */
export const readNamespaceId = async (path: string): Promise<string | undefined> => {
  try {
    return `net:[${(await stat(path)).ino}]`
  } catch (error) {
    discardError(error)
    return undefined
  }
}

/**
 * Every process of this computer in that network namespace: relays, shared SSH connections,
 * launchers of containers.
 */
export const listNamespaceProcesses = async (namespace: string): Promise<number[]> => {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name))
  const namespaces = await Promise.all(
    pids.map((pid) => readlink(`/proc/${pid}/ns/net`).catch(fallBackTo(''))),
  )

  return pids.map(Number).filter((pid, i) => namespaces[i] === namespace && pid !== process.pid)
}

/**
 * Kills every process in a namespace. So a lab needs no list of its processes, and nothing remains
 * if quorate was killed between the start of a process and recording its id. If a process cannot be
 * killed, its namespace stays, but this function returns.
 */
export const killNamespaceProcesses = async (namespace: string): Promise<void> => {
  if (namespace === (await readlink('/proc/self/ns/net'))) {
    throw new Error('that is the network of this computer')
  }

  for (let attempt = 0; attempt < 100; attempt++) {
    const pids = await listNamespaceProcesses(namespace)
    if (pids.length === 0) return
    for (const pid of pids) signalPid(pid, 'SIGKILL')
    await sleep(10)
  }
}
