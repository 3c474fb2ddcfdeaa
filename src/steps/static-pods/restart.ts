import { sha256 } from '../../base/sha256.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import type { FileSpec } from '../../model/managed-file.js'
import { type Problem, problem, problemError } from '../../model/problem.js'
import { drainSeconds } from '../../render/api-server-end.js'
import { etcdDataDir } from '../../render/etcd.js'
import { encryptionAnnotation } from '../../render/part-files.js'
import { kubeletConfigPath } from '../../render/worker-kubelet.js'
import { hideSecrets } from '../edits/hide-secrets.js'
import { recordOf, recordPath } from '../edits/last-written.js'
import { programOf, type StaticPod } from './files.js'
import type { Output } from './inspect.js'
import { annotationOf, commandOf, minorOf, probeUrl } from './manifest.js'

/** guest/steps/stop-control-plane.sh and guest/leave/ know these names too. */
const trial = '/var/lib/quorate/restart'
const unit = 'quorate-restart.service'

/** The script has its own limits, which grow with the data of etcd. */
const longestMs = 3_600_000

const encryptionOf = (manifest: string): string =>
  (commandOf(manifest).find((flag) => flag.startsWith('--encryption-provider-config=')) ?? '') +
  (annotationOf(manifest, encryptionAnnotation) ?? '')

/**
 * From when on the new manifest of a program stays, because it may have stored data that the
 * previous one cannot read.
 */
export const staysOnce = (
  program: StaticPod,
  live: string,
  desired: string,
): 'answered' | 'ready' | undefined => {
  if (program === 'kube-apiserver' && ![encryptionOf(live), ''].includes(encryptionOf(desired))) {
    return 'answered'
  }

  return (program === 'etcd' || program === 'kube-apiserver') && minorOf(live) !== minorOf(desired)
    ? 'ready'
    : undefined
}

/** Only the API server must be ready. The other programs may need it for that, or other members. */
const healthUrl = (program: StaticPod, manifest: string): string | undefined =>
  probeUrl(manifest, program === 'kube-apiserver' ? 'readinessProbe' : 'livenessProbe')

/** Of /proc/PID/cmdline. Undefined if the kubelet replaces variables in it. */
const commandDigest = (manifest: string): string | undefined => {
  const line = commandOf(manifest)
    .map((word) => `${word}\0`)
    .join('')
  return line === '' || line.includes('$') ? undefined : sha256(line)
}

/** The lines of `programs` in guest/steps/restart-static-pods.sh. */
const programLines = (outputs: readonly Output[], awaitsApi: boolean): string => {
  const pods = outputs.flatMap(({ path, action, live = '', desired }) => {
    const program = programOf(path)
    if (!program) return []

    const next = action === 'write' ? desired : live
    const url = awaitsApi || program !== 'kube-apiserver' ? healthUrl(program, next) : undefined
    const stays = live === '' ? undefined : staysOnce(program, live, next)

    return [
      [
        program,
        path,
        url,
        commandDigest(next),
        healthUrl(program, live || next),
        commandDigest(live),
        stays,
      ],
    ]
  })

  const kubelet = [
    'kubelet',
    kubeletConfigPath,
    undefined,
    undefined,
    undefined,
    undefined,
    undefined,
  ]

  return [kubelet, ...pods]
    .map((fields) => fields.map((field) => field ?? '-').join(' '))
    .join('\n')
}

/**
 * Seconds for an API server to complete its requests. With kubeadm's flags, it closes its port at
 * once, and then waits a minute for watches that never end. A single control plane would serve
 * nobody meanwhile.
 */
const requestPatience = (outputs: readonly Output[]): number => {
  const flags = commandOf(
    outputs.find(({ path }) => programOf(path) === 'kube-apiserver')?.live ?? '',
  )
  return flags.length === 0 || flags.some((flag) => flag.startsWith('--shutdown-'))
    ? drainSeconds
    : 3
}

const problemIn = (output: string, machine: string): Problem | undefined => {
  const said = (name: string): string | undefined =>
    new RegExp(`^${name} (.*)$`, 'm').exec(output)?.[1]?.trim()

  if (said('program') === undefined) return undefined

  const printable = (text: string): string => hideSecrets(text.replace(/\p{Cc}/gu, ' ')).join(' ')
  const reason = [`${said('program')} ${said('reason')}`, printable(said('complaint') ?? '')]
    .filter(Boolean)
    .join(': ')
  const [afterwards, stays] = [said('taken-back'), said('stays')]
  if (afterwards === undefined) return problem('control-plane-not-started', { reason }, { machine })
  if (afterwards !== 'healthy') {
    return problem(
      'control-plane-stays-down',
      { reason, afterwards: printable(afterwards) },
      { machine },
    )
  }

  if (stays) {
    return problem(
      'manifests-partly-taken-back',
      { reason, stays: stays.replace(' ', ' and ') },
      { machine },
    )
  }

  return problem('manifests-taken-back', { reason }, { machine })
}

const waitForRestart = async (machine: Machine, begins: boolean): Promise<string> => {
  const script = guestScript('steps/await-restart.sh', { trial, unit, begins: begins ? 'yes' : '' })
  const { exit, stdout, stderr } = await machine.sh(script, {
    timeoutMs: longestMs,
    allowFailure: true,
  })
  if (exit !== 0) {
    throw problemError(
      'restart-unfinished',
      { reason: stderr.trim().slice(-600) || 'its unit was stopped' },
      { machine: machine.name },
    )
  }

  if (begins || stdout.startsWith('continued')) {
    await machine.sh(`rm -f ${trial}/run && rm -rf ${trial}`, { timeoutMs: 30_000 })
  }
  return stdout
}

/**
 * Waits for the restart of an earlier command, and continues it after a reboot. Undefined if there
 * is none.
 */
export const completeRestart = async (
  machine: Machine,
): Promise<{ failure?: Problem | undefined } | undefined> => {
  const output = await waitForRestart(machine, false)
  return output.startsWith('continued') ? { failure: problemIn(output, machine.name) } : undefined
}

/**
 * Writes the outputs that change, and restarts their programs and the kubelet. Returns why they did
 * not become healthy. The machine then has put the previous files back by itself, also if this
 * command has ended. Without `awaitsApi`, the API server only has to run.
 */
export const restartStaticPods = async (
  machine: Machine,
  outputs: readonly Output[],
  {
    units,
    awaitsApi,
    restartsApiWithEtcd,
  }: { units: readonly string[]; awaitsApi: boolean; restartsApiWithEtcd: boolean },
): Promise<Problem | undefined> => {
  const changed = outputs.filter(({ action }) => action === 'write')
  const parameters = {
    trial,
    changed: changed.map(({ path }) => path).join(' '),
    records: recordPath(''),
    programs: programLines(outputs, awaitsApi),
    units: units.join(' '),
    with_etcd: restartsApiWithEtcd ? 'kube-apiserver' : '',
    patience: drainSeconds,
    request_patience: requestPatience(outputs),
    data_dir: etcdDataDir,
  }

  const records = outputs.flatMap(({ path, action, written, desired }) => {
    const content = action === 'write' ? written : desired
    return content === undefined ? [] : [recordOf({ path, content })]
  })

  const staged = changed.flatMap(({ path, desired }) =>
    [path, recordPath(path)].map(
      (one): FileSpec => ({ path: `${trial}/new${one}`, content: desired, mode: 0o600 }),
    ),
  )

  const script = guestScript(
    'steps/restart-static-pods.sh',
    parameters,
    'faults/functions.sh',
    'steps/patience.sh',
  )

  await machine.write([
    ...records,
    ...staged,
    { path: `${trial}/run`, content: script, mode: 0o600 },
  ])

  return problemIn(await waitForRestart(machine, true), machine.name)
}
