import { addonCodes } from '../features/addons/problems.js'
import { encryptionCodes } from '../features/encryption/problems.js'
import { hardeningCodes } from '../features/hardening/problems.js'
import { monitoringCodes } from '../features/metrics/problems.js'
import { takeoverCodes } from '../features/takeover/problems.js'
import { adoptCodes } from './codes/adopt.js'
import { backupCodes } from './codes/backup.js'
import { bundleCodes } from './codes/bundle.js'
import { checkCodes } from './codes/check.js'
import { functionCheckCodes } from './codes/check-function.js'
import { majorityCheckCodes } from './codes/check-majority.js'
import { clientCodes } from './codes/client.js'
import { configCodes } from './codes/config.js'
import { controlPlaneSettingCodes } from './codes/control-plane-settings.js'
import { discoveryCodes } from './codes/discovery.js'
import { doctorCodes } from './codes/doctor.js'
import { drainCodes } from './codes/drain.js'
import { drillCodes } from './codes/drill.js'
import { drillRunCodes } from './codes/drill-run.js'
import { editCodes } from './codes/edits.js'
import { egressCodes } from './codes/egress.js'
import { electCodes } from './codes/elect.js'
import { endpointNameCodes } from './codes/endpoint-names.js'
import { evictionCodes } from './codes/eviction.js'
import { fenceCodes } from './codes/fence.js'
import { guardCodes } from './codes/guards.js'
import { historyCodes } from './codes/history.js'
import { hostCodes } from './codes/hosts.js'
import { imageCodes } from './codes/image.js'
import { labCodes } from './codes/lab.js'
import { machineCodes } from './codes/machine.js'
import { nodeCodes } from './codes/nodes.js'
import { observedBackupCodes } from './codes/observed-backups.js'
import { otherSoftwareCodes } from './codes/other-software.js'
import { preflightCodes } from './codes/preflight.js'
import { recoveryCodes } from './codes/recovery.js'
import { releaseCodes } from './codes/releases.js'
import { rotationCodes } from './codes/rotation.js'
import { runCodes } from './codes/run.js'
import { serverCodes } from './codes/server.js'
import { snapshotCodes } from './codes/snapshot.js'
import { stepCodes } from './codes/steps.js'
import { takeBackCodes } from './codes/take-back.js'
import { unpinnedCodes } from './codes/unpinned.js'
import { upgradeCodes } from './codes/upgrade.js'
import type { CodeEntry, Problem } from './problem.js'
import { type ProblemName, problemCodes } from './problem-codes.js'
import { subject, wordsFor } from './subject.js'

const entries: Record<ProblemName, CodeEntry> = {
  ...configCodes,
  ...bundleCodes,
  ...unpinnedCodes,
  ...imageCodes,
  ...machineCodes,
  ...nodeCodes,
  ...labCodes,
  ...runCodes,
  ...stepCodes,
  ...hostCodes,
  ...discoveryCodes,
  ...drainCodes,
  ...doctorCodes,
  ...preflightCodes,
  ...recoveryCodes,
  ...backupCodes,
  ...observedBackupCodes,
  ...upgradeCodes,
  ...rotationCodes,
  ...hardeningCodes,
  ...checkCodes,
  ...majorityCheckCodes,
  ...endpointNameCodes,
  ...drillCodes,
  ...drillRunCodes,
  ...historyCodes,
  ...clientCodes,
  ...monitoringCodes,
  ...electCodes,
  ...serverCodes,
  ...egressCodes,
  ...otherSoftwareCodes,
  ...releaseCodes,
  ...snapshotCodes,
  ...functionCheckCodes,
  ...evictionCodes,
  ...fenceCodes,
  ...takeBackCodes,
  ...takeoverCodes,
  ...controlPlaneSettingCodes,
  ...editCodes,
  ...addonCodes,
  ...adoptCodes,
  ...guardCodes,
  ...encryptionCodes,
}

/** Every problem that quorate can report, by code, with its name. */
export const codes: Readonly<Record<string, CodeEntry & { name: ProblemName }>> = Object.fromEntries(
  (Object.keys(problemCodes) as ProblemName[]).map((name) => [problemCodes[name], { name, ...entries[name] }]),
)

const fill = (template: string, data: Problem['data']): string =>
  template.replace(/\{(\w+)\}/g, (whole, key: string) => (key in data ? String(data[key]) : whole))

/** A text for all clusters, for the pages about problems. */
export const forAnyCluster = (text: string): string => fill(text, wordsFor({}))

/** The texts of a problem, only for cli/ and report/. */
export const describe = (problem: Problem): { title: string; message: string; remedy: string; exit: number } => {
  const entry = codes[problem.code]
  if (!entry) return { title: problem.code, message: JSON.stringify(problem.data), remedy: '', exit: 1 }
  const data = { ...wordsFor(subject), ...(problem.machine ? { machine: problem.machine } : {}), ...problem.data }
  return {
    title: entry.title,
    message: fill(entry.message, data),
    remedy: fill(entry.remedy, data),
    exit: entry.exit,
  }
}
