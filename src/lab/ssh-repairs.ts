// Hints for a lab machine that refuses quorate. A user's ssh does not reach the lab's network, but
// the machine's files and processes are on this computer.

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'
import { formatShellCommand } from '../machine/process.js'
import { formatHint } from '../model/hint-context.js'
import { problemCodes } from '../model/problem-codes.js'
import { getHostKeyPath } from './keys.js'
import { authorizedKeysPath, hostKeyPath } from './machine-root.js'
import { readRunningProcess } from './owned-process.js'
import type { LabPaths } from './paths.js'

const formatInstall = (source: string, destination: string): string =>
  formatShellCommand(['install', '-D', '-m', '600', source, destination])

/** `up` writes the lab's known_hosts again, but leaves the key on the machine as it is. */
const adviseOnHostKey = async (paths: LabPaths, machine: string): Promise<string> => {
  const original = getHostKeyPath(paths, machine)
  const installed = join(paths.machine(machine).root, hostKeyPath)
  const [originalKey, installedKey] = await Promise.all(
    [original, installed].map((path) => readFile(path, 'utf8').catch(fallBackTo(undefined))),
  )

  return originalKey === undefined || originalKey === installedKey
    ? formatHint("restore the lab's known_hosts: {apply}")
    : `restore the host key of ${machine}: ${formatInstall(original, installed)}`
}

/** The recorded process is systemd-nspawn, which runs outside the machine. Its child is systemd. */
const findInitPid = async (pidFile: string): Promise<string | undefined> => {
  const nspawn = await readRunningProcess(pidFile)
  if (!nspawn) return undefined

  const path = `/proc/${nspawn.pid}/task/${nspawn.pid}/children`
  const children = await readFile(path, 'utf8').catch(fallBackTo(''))
  return /\d+/.exec(children)?.[0]
}

/** The hint for an SSH problem with this code. Undefined if its usual hint applies. */
export const adviseLabRepair = async (
  paths: LabPaths,
  code: string,
  machine: string,
): Promise<string | undefined> => {
  const { root, pid: pidFile } = paths.machine(machine)

  switch (code) {
    case problemCodes['host-key-changed']:
    case problemCodes['host-key-unknown']:
      return adviseOnHostKey(paths, machine)
    case problemCodes['ssh-login-refused']: {
      const command = formatInstall(`${paths.identity}.pub`, join(root, authorizedKeysPath))
      return `restore the lab's login on ${machine}: ${command}`
    }
    case problemCodes['ssh-port-closed']: {
      const pid = await findInitPid(pidFile)
      return pid && `start sshd on ${machine}: nsenter -t ${pid} -m -p systemctl restart ssh`
    }
    default:
      return undefined
  }
}
