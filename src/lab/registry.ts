import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import { sha256 } from '../base/sha256.js'
import { signalPid } from '../base/signal-pid.js'
import { fallBackTo } from '../base/trace.js'
import { cacheRoot } from '../bundle/cache.js'
import { withParentDeathSignal } from '../bundle/parent-death-signal.js'
import { ensureSkopeo } from '../image/install-skopeo.js'
import { formatShellCommand } from '../machine/process.js'
import type { Emit } from '../model/event.js'
import { problem } from '../model/problem.js'
import { packageProgram, packageVersion } from '../package.js'
import { labRegistryPort } from '../render/containerd.js'
import { renderExitIfRemoved } from './locks.js'
import { buildNsenterPrefix } from './network.js'
import { readRunningProcess, renderRecordOwnPid } from './owned-process.js'
import type { LabPaths } from './paths.js'

/** The environment variables that affect pulls. The registry restarts when one of them changes. */
const pullVariablePattern =
  /^((https?|no)_proxy|SSL_CERT_.*|DOCKER_CONFIG|REGISTRY_AUTH_FILE|CONTAINERS_.*|XDG_.*_(HOME|DIR)|HOME|PATH|SUDO_UID|QUORATE_REGISTRIES)$/i

/** Restarts the server when it exits. After the last restart, the next `up` starts it again. */
const renderRestartLoop = (serverCommand: readonly string[]): string =>
  `for _ in $(seq 100); do ${formatShellCommand(serverCommand)}; sleep 1; done`

/**
 * Starts the registry from which the machines pull images, unless it runs with the same settings.
 * It listens on the gateway of the lab, also for the labs of hosted clusters, and stops with the
 * network.
 */
export const startRegistry = async (
  paths: LabPaths,
  stateRoot: string,
  gateway: string,
  emit: Emit,
): Promise<void> => {
  const serverCommand = withParentDeathSignal([
    process.execPath,
    packageProgram('lab/registry-main'),
    gateway,
    String(labRegistryPort),
    resolve(stateRoot),
  ])

  const env = { ...process.env, QUORATE_CACHE: resolve(cacheRoot()) }
  const variables = Object.entries(process.env).filter(([name]) => pullVariablePattern.test(name))
  const settingsHash = sha256(
    JSON.stringify([packageVersion, serverCommand, env.QUORATE_CACHE, variables.sort()]),
  )
  const processPath = join(paths.dir, 'registry.json')
  const settingsPath = join(paths.dir, 'registry.settings')

  const runningRegistry = await readRunningProcess(processPath)
  if (
    runningRegistry &&
    (await readFile(settingsPath, 'utf8').catch(fallBackTo(''))) === settingsHash
  ) {
    return
  }

  // A negative id selects the whole process group.
  if (runningRegistry) signalPid(-runningRegistry.pid, 'SIGKILL')
  await rm(processPath, { force: true })
  await replaceFile(settingsPath, settingsHash, { durable: false })

  // Only warn if skopeo cannot be installed, because the cluster itself needs no registry.
  if (process.env.QUORATE_REGISTRIES !== 'none') {
    await ensureSkopeo(emit).catch((error: unknown) =>
      emit({
        type: 'warned',
        problem: problem(
          'lab-cannot-pull',
          { reason: describeError(error) },
          { severity: 'warning' },
        ),
      }),
    )
  }

  const [command = 'nsenter', ...nsenterArgs] = buildNsenterPrefix(paths)
  const logFd = openSync(join(paths.dir, 'registry.log'), 'a', 0o600)
  const hostNamespaceFd = openSync('/proc/self/ns/net', 'r')

  const argv = [
    ...nsenterArgs,
    'sh',
    '-c',
    [
      renderExitIfRemoved(paths),
      renderRecordOwnPid(processPath),
      renderRestartLoop(serverCommand),
    ].join('\n'),
  ]

  const child = spawn(command, argv, {
    detached: true,
    cwd: '/',
    env,
    stdio: ['ignore', logFd, logFd, hostNamespaceFd],
  })

  for (const fd of [logFd, hostNamespaceFd]) closeSync(fd)
  await once(child, 'spawn')
  child.unref()
}
