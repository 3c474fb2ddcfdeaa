// Finds the cause of a component's failure in the facts of its machine, and the repair for it. The
// same rules apply to all components.

import type { ComponentFacts, MachineComponents } from '../../observe/components/facts.js'
import {
  type ComponentFailure,
  findComponentFailure,
  findShortage,
} from '../../observe/components/failures.js'
import type { KernelLimit } from '../../observe/components/kernel-limits.js'
import type { LogLine } from '../../observe/components/log-line.js'
import { type FileEdit, findNewestEdit, isFileOf, isQuoted, selectEdit } from './edits.js'

export type Repair =
  /** `apply` starts components, and restores missing files, credentials, binaries and images. */
  | { kind: 'apply' }
  /** `apply` keeps this file, so it has to be set aside first. */
  | { kind: 'replace-file'; path: string }
  | { kind: 'raise-limit'; limit: KernelLimit }
  | { kind: 'replace-data' }
  /** No command of quorate helps before the user has done this. */
  | { kind: 'manual'; action: string }

export interface ComponentCause {
  machine: string
  component: ComponentFacts
  failure: ComponentFailure | 'is not ready'
  line: LogLine | undefined
  /** What is wrong on the machine, if that is known. */
  finding?: string
  repair: Repair
  /** The finding is true, but may have nothing to do with the failure. */
  isGuess?: boolean
}

type Conclusion = Pick<ComponentCause, 'finding' | 'repair' | 'isGuess'>
type Symptom = Omit<ComponentCause, keyof Conclusion>

/** The facts of a machine, with the credentials that differ from those that quorate has issued. */
export interface MachineEvidence extends MachineComponents {
  changedCredentials: readonly string[]
  /** The edits that change more than comments. */
  edits: readonly FileEdit[]
  /** The machine was taken over with the user's own binaries, which quorate cannot restore. */
  keepsBinaries: boolean
}

type CauseFinder = (symptom: Symptom, evidence: MachineEvidence) => Conclusion | undefined

const apply: Repair = { kind: 'apply' }
const manually = (action: string): Repair => ({ kind: 'manual', action })

/** Selects the files that the log line names, or else those that the component reads. */
const selectFiles = (paths: readonly string[], { component, line }: Symptom): string[] => {
  const namedPaths = paths.filter((path) => line?.paths.includes(path))
  if (namedPaths.length > 0) return namedPaths

  return paths.filter((path) => isFileOf(component, path))
}

const findExhaustedResource: CauseFinder = ({ component }, evidence) => {
  const shortage = findShortage(evidence, component)
  return shortage && { finding: shortage.description, repair: manually(shortage.action) }
}

const findMissingFile: CauseFinder = (symptom, { paths }) => {
  const [path] = selectFiles(paths.missing, symptom)
  return path ? { finding: `${path} is missing or empty`, repair: apply } : undefined
}

export const concludeEdit = ({ path }: FileEdit): Conclusion => ({
  finding: `somebody has edited ${path}`,
  repair: { kind: 'replace-file', path },
})

const findKernelLimit: CauseFinder = ({ line }) =>
  line?.limit && {
    finding: `it has run out of ${line.limit.resource}`,
    repair: { kind: 'raise-limit', limit: line.limit },
  }

/** A kubelet that is younger may still be starting its static pods, as after a boot. */
export const kubeletStartupSeconds = 30

/**
 * An edit comes before other explanations if the component complains about what it has added, such
 * as a port, or if the kubelet does not even try to run the pod.
 */
const findEvidentEdit: CauseFinder = ({ component, failure, line }, { edits, components }) => {
  const edit = selectEdit(edits, component, line)
  if (edit && line?.topic === 'port' && isQuoted(edit, line)) return concludeEdit(edit)

  const kubelet = components.find(({ name }) => name === 'kubelet')
  if (!component.isStaticPod || !kubelet?.process) return undefined

  // The reason can also be in the settings of containerd, such as its sandbox image.
  if (failure === 'cannot start') {
    const quotedEdit = edits.find((candidate) => isQuoted(candidate, line))
    return quotedEdit && concludeEdit(quotedEdit)
  }

  const isNeverStarted = failure === 'is stopped' && !component.podRestarts
  if (!isNeverStarted || kubelet.process.ageSeconds < kubeletStartupSeconds) return undefined

  const cause = edit ?? selectEdit(edits, kubelet, undefined)
  return cause && concludeEdit(cause)
}

const findStop: CauseFinder = ({ failure }) =>
  ['is stopped', 'is masked', 'is frozen'].includes(failure) ? { repair: apply } : undefined

const findHostObstacle: CauseFinder = ({ machine, component, line }) => {
  if (line?.topic === 'space') return { finding: 'the disk has space again', repair: apply }
  if (line?.topic === 'port') {
    return {
      repair: manually(`stop the process that uses the port of ${component.name} on ${machine}`),
    }
  }
  if (!component.wasOomKilled || component.exits[0]?.isFatal) return undefined

  const action = `give ${component.name} on ${machine} more memory`
  return { finding: 'it ran out of memory', repair: manually(action) }
}

const findBadCredential: CauseFinder = ({ line }, { changedCredentials }) => {
  const namedPath = changedCredentials.find((path) => line?.paths.includes(path))
  const path = namedPath ?? (line?.topic === 'credentials' ? changedCredentials[0] : undefined)
  return path ? { finding: `${path} is missing, damaged or outdated`, repair: apply } : undefined
}

const concludeBadData: CauseFinder = (
  { machine, component: { dataDirectory }, failure },
  { paths },
) => {
  if (!dataDirectory || failure === 'is not ready' || failure === 'cannot start') return undefined

  const finding = `its data in ${dataDirectory} is damaged, outdated or missing`
  if (!paths.shared.includes(dataDirectory)) return { finding, repair: { kind: 'replace-data' } }

  const action = `other software on ${machine} uses ${dataDirectory} too: move it away yourself, and reboot`
  return { finding, repair: manually(action) }
}

const findBadData: CauseFinder = (symptom, evidence) =>
  symptom.line?.topic === 'data' ? concludeBadData(symptom, evidence) : undefined

/** Damage can make etcd panic anywhere, and a member loses nothing by copying its data again. */
const findEtcdPanic: CauseFinder = (symptom, evidence) => {
  const { component, failure, line } = symptom
  const keepsPanicking = failure === 'keeps exiting' && line?.topic === 'panic'
  return keepsPanicking && component.name === 'etcd'
    ? concludeBadData(symptom, evidence)
    : undefined
}

const bundledServices = ['containerd', 'kubelet', 'etcd']

const findBadBinary: CauseFinder = (
  { machine, component: { name, exits }, line },
  { keepsBinaries },
) => {
  const cannotExecute = /EXEC|SEGV|BUS/.test(exits[0]?.status ?? '')
  if (!cannotExecute || !bundledServices.includes(name)) return undefined

  if (keepsBinaries) return { repair: manually(`install your ${name} on ${machine} again`) }

  const path = `/usr/local/bin/${name}`
  if (line && !line.paths.includes(path)) return undefined
  if (/no such file/i.test(line?.text ?? ''))
    return { finding: `${path} is missing`, repair: apply }

  return { finding: `${path} is damaged`, repair: { kind: 'replace-file', path } }
}

const findEdit: CauseFinder = ({ component, failure, line }, { edits }) => {
  const edit = selectEdit(edits, component, line)
  if (!edit) return undefined

  // An image can be missing whatever the file says, and `apply` loads it again.
  const changesImage = edit.addedLines.some((added) => /image|sandbox/.test(added))
  if (line?.topic === 'image' && !changesImage) return undefined

  // An edit can be months old. suspects.ts finds out whether another component is the cause.
  const mayDependOnOthers = failure === 'is not ready' || line?.topic === 'dependency'
  const isEvident = failure !== 'is not ready' && isQuoted(edit, line)
  if (isEvident || !mayDependOnOthers) return concludeEdit(edit)

  const repair = manually('if the edit is the cause, undo it (quorate plan shows it)')
  return { ...concludeEdit(edit), repair, isGuess: true }
}

const containerdStartupSeconds = 10

/** The kubelet survives without the API, so what it misses is a containerd that it cannot reach. */
const findRuntimeEdit: CauseFinder = ({ component, failure, line }, { edits, components }) => {
  const containerd = components.find(({ name }) => name === 'containerd')
  const missesRuntime =
    component.name === 'kubelet' && failure === 'keeps exiting' && line?.topic === 'dependency'
  if (!missesRuntime || !containerd?.process || findComponentFailure(containerd)) return undefined

  // The kubelet may have exited while containerd was still away.
  const exitAgeSeconds = component.exits[0]?.ageSeconds ?? 0
  if (exitAgeSeconds + containerdStartupSeconds > containerd.process.ageSeconds) return undefined

  const edit = findNewestEdit(
    [component, containerd].flatMap((suspect) => selectEdit(edits, suspect, line) ?? []),
  )
  return edit && concludeEdit(edit)
}

const findAnyRestorableFile: CauseFinder = ({ line }, { paths, changedCredentials }) => {
  if (line?.topic === 'image') return { finding: 'its image is missing', repair: apply }

  const [path] = [...paths.missing, ...changedCredentials]
  return path ? { finding: `${path} is missing, damaged or outdated`, repair: apply } : undefined
}

/** After a single exit, or if it only misses another component, it needs no repair of its own. */
const findTransientFailure: CauseFinder = ({ failure, line }) =>
  failure === 'has exited' || line?.topic === 'dependency' ? { repair: apply } : undefined

const findUserFile: CauseFinder = (symptom, { paths }) => {
  const files = selectFiles(paths.unmanaged, symptom).join(' or ')
  if (files === '' || symptom.failure === 'is not ready') return undefined

  return { repair: manually(`correct that on ${symptom.machine}, probably in your own ${files}`) }
}

/** From the most certain to the least certain. */
const causeFinders: readonly CauseFinder[] = [
  findExhaustedResource,
  findMissingFile,
  findKernelLimit,
  findEvidentEdit,
  findStop,
  findHostObstacle,
  findBadCredential,
  findBadData,
  findBadBinary,
  findEtcdPanic,
  findRuntimeEdit,
  findEdit,
  findAnyRestorableFile,
  findTransientFailure,
  findUserFile,
]

/** A process that is younger than this may still fail for the reason of its last exit. */
const startupSeconds = 60

const selectLine = (
  { exits: [exit], process, lastError, startupError }: ComponentFacts,
  failure: Symptom['failure'],
): LogLine | undefined => {
  if (failure === 'has exited' || failure === 'keeps exiting') return exit?.line
  if (failure === 'cannot start') return lastError
  if (failure === 'does not work') return startupError
  if (failure !== 'is not ready') return undefined

  const hasJustCrashed = exit?.isFatal && (process?.ageSeconds ?? 0) < startupSeconds
  return hasJustCrashed ? exit.line : lastError
}

const conclude = (symptom: Symptom, evidence: MachineEvidence): Conclusion => {
  for (const findCause of causeFinders) {
    const conclusion = findCause(symptom, evidence)
    if (conclusion) return conclusion
  }

  const { component, machine } = symptom
  return {
    repair: manually(
      `correct what ${component.name} reports, on ${machine} or in the cluster file`,
    ),
  }
}

/**
 * Explains each component that is down, beginning with those that others need. Components that run
 * follow, if `unready` names them.
 */
export const findComponentCauses = (
  evidence: MachineEvidence,
  unready: readonly string[] = [],
): ComponentCause[] => {
  const down: ComponentCause[] = []
  const running: ComponentCause[] = []

  for (const component of evidence.components) {
    const failure = findComponentFailure(component) ?? 'is not ready'
    if (failure === 'is not ready' && !unready.includes(component.name)) continue

    const line = selectLine(component, failure)
    const symptom: Symptom = { machine: evidence.machine, component, failure, line }
    const cause = { ...symptom, ...conclude(symptom, evidence) }

    if (failure !== 'is not ready') down.push(cause)
    else if (line || cause.finding) running.push(cause)
  }

  return [...down, ...running]
}

/** Whether a cause only says that the component waits for something, and not why. */
export const isInconclusive = ({ failure, line, finding, isGuess }: ComponentCause): boolean =>
  (failure === 'is not ready' || line?.topic === 'dependency') && (!finding || isGuess === true)

/** Such as "etcd keeps exiting, and the disk of /var/lib/etcd is full (0 MiB free)". */
export const summariseCause = ({ component, failure, finding }: ComponentCause): string =>
  `${component.name} ${failure}${finding ? `, and ${finding}` : ''}`
