import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { constants } from 'node:os'
import { describeError } from '../../base/reason.js'
import { pasteable } from '../../machine/process.js'
import { SshMachine } from '../../machine/ssh.js'
import { traceChild } from '../../machine/trace-child.js'
import { problemError } from '../../model/problem.js'
import { withApiRelay } from '../access/api-relay.js'
import { requireRunning } from '../access/running.js'
import { findRunning, withReader } from '../access/target.js'
import type { CommandOptions } from '../options.js'
import { kubectlFor } from '../reconcile/install/prepare-bundle.js'
import { writeKubeconfig } from '../reconcile/plan/build.js'

/**
 * Writes the administrator's kubeconfig on this computer again. Throws cluster-not-built if the
 * cluster was never created from this computer.
 */
export const kubeconfig = (
  file: string | undefined,
  options: CommandOptions,
): Promise<{ path: string; text: string }> =>
  withReader(file, options, async (session, target) => {
    await requireRunning(target, 'kubectl --file NAME get nodes')
    if (!session.credentials) {
      throw problemError('cluster-not-built', { cluster: session.cluster.name })
    }

    const path = await writeKubeconfig(session, await target.provider.getRelayPort())
    return { path, text: await readFile(path, 'utf8') }
  })

/**
 * Opens a shell on a machine, or runs one command there. A single word is shell text, as with ssh;
 * of several words, each is one argument. Returns the exit status. Throws machine-unreachable.
 */
export const ssh = async (
  file: string | undefined,
  name: string,
  command: readonly string[],
  { emit, signal }: CommandOptions,
): Promise<number> => {
  const target = await findRunning(file, emit)
  await requireRunning(target, `ssh --file NAME ${pasteable([name, ...command])}`)

  const machine = target.fleet.machine(name)
  if (!(machine instanceof SshMachine)) throw new Error('only machines over SSH have a shell')

  const terminal = process.stdin.isTTY && process.stdout.isTTY
  const argv = machine.argv(terminal ? ['-t'] : [])
  const [text = ''] = command

  const status = await handOver(
    `ssh ${machine.name} session`,
    command.length === 0 ? argv : [...argv, command.length === 1 ? text : pasteable(command)],
    signal,
  )

  // ssh exits with 255 if it has no connection. The command on the machine can do so, too.
  if (status === 255 && !signal?.aborted) await requireAnswer(machine)
  return status
}

const requireAnswer = async (machine: SshMachine): Promise<void> => {
  try {
    await machine.exec(['true'], { timeoutMs: 5000 })
  } catch (cause) {
    throw problemError(
      'machine-unreachable',
      { address: machine.address, reason: describeError(cause) },
      { machine: machine.name, cause },
    )
  } finally {
    await machine.disconnect()
  }
}

/** Runs kubectl for the cluster. Returns its exit status. */
export const kubectl = async (
  file: string | undefined,
  args: readonly string[],
  options: CommandOptions,
): Promise<number> => {
  const { path } = await kubeconfig(file, options)
  const { cluster, fleet } = await findRunning(file, () => {})
  const program = await kubectlFor(cluster, options)
  const needsRelay =
    (await fleet.isBehindProxy?.()) || (!fleet.isLab && cluster.endpoint.name !== undefined)
  if (!needsRelay) {
    return handOver('local kubectl', [program, ...args], options.signal, { KUBECONFIG: path })
  }

  return withApiRelay({ cluster, fleet }, path, (KUBECONFIG) =>
    handOver('local kubectl', [program, ...args], options.signal, { KUBECONFIG }),
  )
}

/**
 * Runs a program with the terminal until it ends. Signals from the keyboard reach it directly,
 * because it is in the same process group. `kill` reaches only quorate, so `stop` passes it on:
 * `kubectl port-forward` would never end.
 */
const handOver = async (
  nameInTrace: string,
  argv: readonly string[],
  stop: AbortSignal | undefined,
  env: Readonly<Record<string, string>> = {},
): Promise<number> => {
  const [program = '', ...rest] = argv
  const child = spawn(program, rest, { stdio: 'inherit', env: { ...process.env, ...env } })
  traceChild(child, nameInTrace, { interactive: true })
  const end = (): void => void child.kill('SIGTERM')
  if (stop?.aborted) end()
  stop?.addEventListener('abort', end)

  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals | null]
    return code ?? 128 + (signal ? constants.signals[signal] : 0)
  } finally {
    stop?.removeEventListener('abort', end)
  }
}
