// The commands that give the user direct access to a cluster: `kubeconfig`, `ssh` and `kubectl`.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { constants } from 'node:os'
import { describeError } from '../../base/describe-error.js'
import { formatShellCommand } from '../../machine/process.js'
import { SshMachine } from '../../machine/ssh.js'
import { isSshRefusal } from '../../machine/ssh-errors.js'
import { traceChild } from '../../machine/trace-child.js'
import { problemError } from '../../model/problem.js'
import { withApiRelay } from '../access/api-relay.js'
import { findRunningTarget, withReadOnlySession } from '../access/find-target.js'
import { requireRunning } from '../access/require-running.js'
import type { CommandOptions } from '../options.js'
import { resolveKubectl } from '../reconcile/install/prepare-bundle.js'
import { writeKubeconfig } from '../reconcile/plan/build.js'

/**
 * Writes the administrator's kubeconfig on this computer again. Throws cluster-not-built if the
 * cluster was never created from this computer.
 */
export const kubeconfig = (
  file: string | undefined,
  options: CommandOptions,
): Promise<{ path: string; text: string }> =>
  withReadOnlySession(file, options, async (session, target) => {
    await requireRunning(target, 'kubectl --file NAME get nodes')
    if (!session.credentials) {
      throw problemError('cluster-not-built', { cluster: session.cluster.name })
    }

    const path = await writeKubeconfig(session, await target.provider.getRelayPort())
    return { path, text: await readFile(path, 'utf8') }
  })

/**
 * Opens a shell on a machine, or runs one command there. A single argument is shell text, as with
 * ssh; several arguments are each quoted. Returns the exit status. Throws machine-unreachable.
 */
export const ssh = async (
  file: string | undefined,
  name: string,
  command: readonly string[],
  { emit, signal }: CommandOptions,
): Promise<number> => {
  const target = await findRunningTarget(file, emit)
  await requireRunning(target, `ssh --file NAME ${formatShellCommand([name, ...command])}`)

  const machine = target.fleet.machine(name)
  if (!(machine instanceof SshMachine)) throw new Error('only machines over SSH have a shell')

  const hasTerminal = process.stdin.isTTY && process.stdout.isTTY
  const argv = machine.argv(hasTerminal ? ['-t'] : [])
  const remoteCommand = command.length > 1 ? [formatShellCommand(command)] : command
  const status = await runInteractive(
    `ssh ${machine.name} session`,
    [...argv, ...remoteCommand],
    signal,
  )

  // ssh exits with 255 if it has no connection. The command on the machine can do so too, so test
  // the connection to tell them apart.
  if (status === 255 && !signal?.aborted) await requireReachable(machine)
  return status
}

const requireReachable = async (machine: SshMachine): Promise<void> => {
  try {
    await machine.exec(['true'], { timeoutMs: 5000 })
  } catch (cause) {
    if (isSshRefusal(cause)) throw cause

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
  const { cluster, fleet } = await findRunningTarget(file, () => {})
  const binary = await resolveKubectl(cluster, options)

  const runKubectl = (kubeconfigPath: string): Promise<number> =>
    runInteractive('local kubectl', [binary, ...args], options.signal, {
      KUBECONFIG: kubeconfigPath,
    })

  const isBehindProxy = await fleet.isBehindProxy?.()
  const usesEndpointName = !fleet.isLab && cluster.endpoint.name !== undefined
  if (isBehindProxy || usesEndpointName) return withApiRelay({ cluster, fleet }, path, runKubectl)

  return runKubectl(path)
}

/**
 * Runs a command attached to the terminal until it exits. Keyboard signals reach it directly,
 * because it is in the same process group. `kill` reaches only quorate, so an abort is forwarded as
 * SIGTERM. Otherwise `kubectl port-forward` would never exit.
 */
const runInteractive = async (
  nameInTrace: string,
  argv: readonly string[],
  abortSignal: AbortSignal | undefined,
  env: Readonly<Record<string, string>> = {},
): Promise<number> => {
  const [binary = '', ...args] = argv
  const child = spawn(binary, args, { stdio: 'inherit', env: { ...process.env, ...env } })
  traceChild(child, nameInTrace, { interactive: true })

  const terminate = (): void => void child.kill('SIGTERM')
  if (abortSignal?.aborted) terminate()
  abortSignal?.addEventListener('abort', terminate)

  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals | null]
    // Like a shell, report death by a signal as 128 plus the signal number.
    return code ?? 128 + (signal ? constants.signals[signal] : 0)
  } finally {
    abortSignal?.removeEventListener('abort', terminate)
  }
}
