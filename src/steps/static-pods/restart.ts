// Restarts static pods with new manifests. This file stages them and starts
// guest/steps/restart-static-pods.sh as a systemd unit, which waits for the components and rolls
// back on failure, even if quorate has exited. That script documents its parameters.

import { sha256 } from '../../base/sha256.js'
import { whileWaiting } from '../../base/waiting.js'
import type { PublicNames } from '../../log-filter/tokens.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import type { FileSpec } from '../../model/managed-file.js'
import { type Problem, problem, problemError } from '../../model/problem.js'
import { parseLogLine } from '../../observe/components/log-line.js'
import { drainSeconds } from '../../render/api-server-shutdown.js'
import { etcdDataDir } from '../../render/etcd.js'
import { encryptionAnnotation } from '../../render/part-files.js'
import { kubeletConfigPath } from '../../render/worker-kubelet.js'
import { recordPath, toRecordFile } from '../edits/last-written.js'
import { findStaticPodByPath, type StaticPod } from './files.js'
import type { KubeadmOutput } from './inspect.js'
import {
  getManifestAnnotation,
  getManifestCommand,
  getManifestMinorVersion,
  getManifestProbeUrl,
} from './manifest.js'

/** guest/steps/stop-control-plane.sh and guest/leave/ use these names too. */
const restartDir = '/var/lib/quorate/restart'
const restartUnit = 'quorate-restart.service'

/** The script has its own timeouts, which grow with the size of the etcd data. */
const restartTimeoutMs = 3_600_000

const getEncryptionSettings = (manifest: string): string => {
  const configFlag =
    getManifestCommand(manifest).find((flag) => flag.startsWith('--encryption-provider-config=')) ??
    ''
  const annotation = getManifestAnnotation(manifest, encryptionAnnotation) ?? ''
  return configFlag + annotation
}

/**
 * The point after which a component's new manifest is no longer rolled back, because it may have
 * stored data that the previous one cannot read: its first response (`answered`), or its first
 * successful health check (`ready`). Undefined if a rollback is always safe.
 */
export const findPointOfNoReturn = (
  component: StaticPod,
  live: string,
  desired: string,
): 'answered' | 'ready' | undefined => {
  if (component === 'kube-apiserver') {
    const encryption = getEncryptionSettings(desired)
    if (encryption !== '' && encryption !== getEncryptionSettings(live)) return 'answered'
  }

  const storesData = component === 'etcd' || component === 'kube-apiserver'
  return storesData && getManifestMinorVersion(live) !== getManifestMinorVersion(desired)
    ? 'ready'
    : undefined
}

/**
 * Only the API server must be ready. The other components only have to be live, because their
 * readiness may depend on the API server or on other etcd members.
 */
const getHealthUrl = (component: StaticPod, manifest: string): string | undefined =>
  getManifestProbeUrl(manifest, component === 'kube-apiserver' ? 'readinessProbe' : 'livenessProbe')

/** The expected digest of /proc/PID/cmdline. Undefined if the kubelet expands variables in it. */
const hashCommandLine = (manifest: string): string | undefined => {
  const line = getManifestCommand(manifest)
    .map((argument) => `${argument}\0`)
    .join('')
  return line === '' || line.includes('$') ? undefined : sha256(line)
}

/**
 * The `programs` parameter of guest/steps/restart-static-pods.sh: one row for each component, with
 * `-` for an empty column.
 */
const formatComponentTable = (outputs: readonly KubeadmOutput[], awaitsApi: boolean): string => {
  const rows = [`kubelet ${kubeletConfigPath} - - - - -`]

  for (const { path, action, live = '', desired } of outputs) {
    const component = findStaticPodByPath(path)
    if (!component) continue

    const manifest = action === 'write' ? desired : live
    const awaitsHealth = awaitsApi || component !== 'kube-apiserver'
    const url = awaitsHealth ? getHealthUrl(component, manifest) : undefined
    const rollbackUrl = getHealthUrl(component, live || manifest)
    const pointOfNoReturn = live === '' ? undefined : findPointOfNoReturn(component, live, manifest)

    const columns = [
      component,
      path,
      url,
      hashCommandLine(manifest),
      rollbackUrl,
      hashCommandLine(live),
      pointOfNoReturn,
    ]
    rows.push(columns.map((column) => column ?? '-').join(' '))
  }

  return rows.join('\n')
}

/**
 * Seconds for an API server to complete its requests. With kubeadm's flags, it closes its port at
 * once, and then waits a minute for watches that never end. A single control plane would serve
 * nobody meanwhile, so such a server gets only 3 s.
 */
const getRequestGraceSeconds = (outputs: readonly KubeadmOutput[]): number => {
  const apiServer = outputs.find(({ path }) => findStaticPodByPath(path) === 'kube-apiserver')
  const flags = getManifestCommand(apiServer?.live ?? '')
  const closesPortAtOnce = flags.length > 0 && !flags.some((flag) => flag.startsWith('--shutdown-'))

  return closesPortAtOnce ? 3 : drainSeconds
}

/** Reads the restart script's `name value` lines. Undefined if no component has failed. */
const parseRestartProblem = (
  output: string,
  machine: string,
  publicNames: PublicNames = new Set(),
): Problem | undefined => {
  const readField = (name: string): string | undefined =>
    new RegExp(`^${name} (.*)$`, 'm').exec(output)?.[1]?.trim()

  const failedComponent = readField('program')
  if (failedComponent === undefined) return undefined

  const withLogLine = (summary: string, field: string): string => {
    const { text } = parseLogLine(readField(field) ?? '', publicNames)
    return text ? `${summary}: ${text}` : summary
  }
  const reason = withLogLine(`${failedComponent} ${readField('reason')}`, 'complaint')

  const rollbackResult = readField('taken-back')
  if (rollbackResult === undefined) {
    return problem('control-plane-not-started', { reason }, { machine })
  }
  if (rollbackResult !== 'healthy') {
    const data = { reason, afterwards: withLogLine(rollbackResult, 'afterwards') }
    return problem('control-plane-stays-down', data, { machine })
  }

  const keptComponents = readField('stays')
  if (keptComponents) {
    const data = { reason, stays: keptComponents.replace(' ', ' and ') }
    return problem('manifests-partly-taken-back', data, { machine })
  }

  return problem('manifests-taken-back', { reason }, { machine })
}

const waitForRestart = async (machine: Machine, startsRestart: boolean): Promise<string> => {
  const script = guestScript('steps/await-restart.sh', {
    trial: restartDir,
    unit: restartUnit,
    begins: startsRestart ? 'yes' : '',
  })
  const waitsFor = `the static pods of ${machine.name} to restart`
  const { exit, stdout, stderr } = await whileWaiting(
    { waitsFor, withinMs: restartTimeoutMs },
    () => machine.sh(script, { timeoutMs: restartTimeoutMs, allowFailure: true }),
  )
  if (exit !== 0) {
    throw problemError(
      'restart-unfinished',
      { reason: stderr.trim().slice(-600) || 'its unit was stopped' },
      { machine: machine.name },
    )
  }

  if (startsRestart || stdout.startsWith('continued')) {
    await machine.sh(`rm -f ${restartDir}/run && rm -rf ${restartDir}`, { timeoutMs: 30_000 })
  }

  return stdout
}

/**
 * Waits for the restart of an earlier command, and continues it after a reboot. Undefined if there
 * is none.
 */
export const resumeStaticPodRestart = async (
  machine: Machine,
): Promise<{ failure?: Problem | undefined } | undefined> => {
  const output = await waitForRestart(machine, false)
  return output.startsWith('continued')
    ? { failure: parseRestartProblem(output, machine.name) }
    : undefined
}

interface RestartOptions {
  /** quorate's systemd units that must start before the kubelet. */
  units: readonly string[]
  /** If false, the API server only has to run, and need not become ready. */
  awaitsApi: boolean
  restartsApiWithEtcd: boolean
  /** What a quoted log line may name. */
  publicNames: PublicNames
}

/**
 * Writes the changed kubeadm files, and restarts their components and the kubelet. Returns a
 * problem if they did not become healthy. The machine has then restored the previous files by
 * itself, even if quorate has exited in the meantime.
 */
export const restartStaticPods = async (
  machine: Machine,
  outputs: readonly KubeadmOutput[],
  { units, awaitsApi, restartsApiWithEtcd, publicNames }: RestartOptions,
): Promise<Problem | undefined> => {
  const changedOutputs = outputs.filter(({ action }) => action === 'write')
  const parameters = {
    trial: restartDir,
    changed: changedOutputs.map(({ path }) => path).join(' '),
    records: recordPath(''),
    programs: formatComponentTable(outputs, awaitsApi),
    units: units.join(' '),
    with_etcd: restartsApiWithEtcd ? 'kube-apiserver' : '',
    patience: drainSeconds,
    request_patience: getRequestGraceSeconds(outputs),
    data_dir: etcdDataDir,
  }

  const records = outputs.flatMap(({ path, action, written, desired }) => {
    const content = action === 'write' ? written : desired
    return content === undefined ? [] : [toRecordFile({ path, content })]
  })

  const stagedFiles = changedOutputs.flatMap(({ path, desired }) =>
    [path, recordPath(path)].map(
      (destination): FileSpec => ({
        path: `${restartDir}/new${destination}`,
        content: desired,
        mode: 0o600,
      }),
    ),
  )

  const script = guestScript(
    'steps/restart-static-pods.sh',
    parameters,
    'faults/functions.sh',
    'machine/flush.sh',
    'observe/fatal-lines.sh',
    'steps/startup-timeout.sh',
    'steps/stop-components.sh',
  )

  await machine.write([
    ...records,
    ...stagedFiles,
    { path: `${restartDir}/run`, content: script, mode: 0o600 },
  ])

  return parseRestartProblem(await waitForRestart(machine, true), machine.name, publicNames)
}
