import { listInstalledBinaryPaths } from '../bundle/pins.js'
import { userEncryptionConfigPath } from '../features/encryption/steps/unsafe-change.js'
import { fastFailoverPaths } from '../features/fast-failover/render/service.js'
import { metricsPaths } from '../features/metrics/render/services.js'
import type { MachineFactsQuery } from '../observe/machine-script.js'
import { containerdMainConfigPath, registriesScriptPath } from '../render/containerd.js'
import { uploadStamp } from './binaries.js'
import { controlPlaneFiles } from './control-plane.js'
import { recordPath } from './edits/last-written.js'
import { etcdWalPath, memberStamp } from './etcd.js'
import { obsoleteFiles } from './obsolete-files.js'
import { balancerBinaryPaths, installingMarkerPath } from './packaged-binaries.js'
import { pendingUnitsPath } from './pending-units.js'
import { pullDirectories } from './pull-settings.js'
import { binarySmokeTestPath, configSmokeTestPaths } from './smoke-test/record.js'
import { adoptedStamp, drainedStamp, stampPath } from './stamp.js'
import { balancerConfigPaths, managedUnits } from './units.js'

/**
 * The query for all facts that steps need from a machine, collected in one round trip. `files` are
 * the paths that quorate manages there.
 */
export const buildStepFactsQuery = (files: readonly string[]): MachineFactsQuery => ({
  files: [
    ...files,
    ...[...files, ...controlPlaneFiles].map(recordPath),
    memberStamp,
    userEncryptionConfigPath,
    stampPath('bundle'),
    stampPath('control-plane'),
    ...controlPlaneFiles,
    uploadStamp,
    drainedStamp,
    adoptedStamp,
    pendingUnitsPath,
    ...Object.values(configSmokeTestPaths),
    binarySmokeTestPath,
    ...[...metricsPaths, ...fastFailoverPaths].filter((path) => !files.includes(path)),
  ],
  directories: pullDirectories,
  exists: [
    registriesScriptPath,
    etcdWalPath,
    ...balancerBinaryPaths,
    installingMarkerPath,
    ...obsoleteFiles,
    ...listInstalledBinaryPaths(),
  ],
  written: [...balancerConfigPaths, containerdMainConfigPath],
  units: managedUnits,
})
