import { installedPrograms } from '../bundle/pins.js'
import { usersKeysPath } from '../features/encryption/steps/unsafe-change.js'
import { metricsPaths } from '../features/metrics/render/services.js'
import type { MachineQuestions } from '../observe/machine-script.js'
import { registriesScriptPath } from '../render/containerd.js'
import { controlPlaneFiles } from './control-plane.js'
import { drainedStamp } from './drain.js'
import { recordPath } from './edits/last-written.js'
import { etcdLog, memberStamp } from './etcd.js'
import { previousFiles } from './former-files.js'
import { programsTrialPath, trialPaths } from './node-trial/record.js'
import { agePath, entryPrograms, installingMark } from './packaged-programs.js'
import { pendingPath } from './pending.js'
import { uploadStamp } from './programs.js'
import { pullDirectories } from './pull-settings.js'
import { adoptedStamp, stampPath } from './stamp.js'
import { entryConfigPaths, managedUnits } from './units.js'

/**
 * The query for all facts that steps need from a machine, collected in one round trip. `files` are
 * the paths that quorate manages there.
 */
export const questionsAbout = (files: readonly string[]): MachineQuestions => ({
  files: [
    ...files,
    ...[...files, ...controlPlaneFiles].map(recordPath),
    memberStamp,
    usersKeysPath,
    stampPath('bundle'),
    stampPath('control-plane'),
    ...controlPlaneFiles,
    uploadStamp,
    drainedStamp,
    adoptedStamp,
    pendingPath,
    ...Object.values(trialPaths),
    programsTrialPath,
    ...metricsPaths.filter((path) => !files.includes(path)),
  ],
  directories: pullDirectories,
  exists: [
    registriesScriptPath,
    etcdLog,
    ...entryPrograms,
    agePath,
    installingMark,
    ...previousFiles,
    ...installedPrograms(),
  ],
  written: entryConfigPaths,
  units: managedUnits,
})
