/** The commands as functions. They return values and emit events. */

export { rotateKey } from '../features/encryption/operate/rotate-key.js'
export { type MetricsConfig, metricsConfig } from '../features/metrics/operate.js'
export { apply, up } from './commands/apply.js'
export { type BackupMade, createBackup, listBackups, verifyBackup } from './commands/backup.js'
export { listCertificates, renewCertificates } from './commands/certs.js'
export { countFailovers, type FailoverCounts } from './commands/count-failovers.js'
export { down } from './commands/down.js'
export { drainMachine, uncordonMachine } from './commands/drain.js'
export {
  applyMachineChange,
  prepareAdd,
  prepareMove,
  prepareRemove,
  prepareReplace,
} from './commands/edit-machines.js'
export {
  etcdAlarms,
  etcdDefrag,
  etcdDisarm,
  etcdMembers,
  etcdMoveLeader,
  etcdSnapshot,
  etcdStatus,
} from './commands/etcd.js'
export { canPowerOff, fenceMachine } from './commands/fence.js'
export { listImages, pruneImages } from './commands/images.js'
export { kubeconfig, kubectl, ssh } from './commands/kubectl.js'
export { leave, planLeave } from './commands/leave.js'
export { loadImages, removeImages } from './commands/load-images.js'
export { machines } from './commands/machines.js'
export type { ObservedCluster } from './commands/observe.js'
export { openBackup } from './commands/open-backup.js'
export { plan } from './commands/plan.js'
export { preflight } from './commands/preflight.js'
export { rebootMachines } from './commands/reboot.js'
export { inspectSurvivingEtcdData, recover, type SurvivingEtcdData } from './commands/recover.js'
export { planRotation, rotateCAs } from './commands/rotate-ca.js'
export { listSetAside, pruneSetAside } from './commands/set-aside.js'
export { check, status } from './commands/status.js'
export { planUpdate, update } from './commands/update/update.js'
export { planUpgrade, upgrade } from './commands/upgrade.js'
export { userKubeconfig } from './commands/user-kubeconfig.js'

const loadOnCall =
  <Args extends unknown[], Result>(load: () => Promise<(...args: Args) => Promise<Result>>) =>
  async (...args: Args): Promise<Result> =>
    (await load())(...args)

// These commands have much code that no other one needs, and parsing it would delay every command.
export const bugReport = loadOnCall(async () => (await import('./bug-report/collect.js')).bugReport)
export const adopt = loadOnCall(async () => (await import('./commands/adopt.js')).adopt)
export const doctor = loadOnCall(async () => (await import('./commands/doctor.js')).doctor)
export const drill = loadOnCall(async () => (await import('./commands/drill.js')).drill)
export const planFaults = loadOnCall(async () => (await import('./commands/drill.js')).planFaults)
export const drillKubeconfig = loadOnCall(
  async () => (await import('./commands/drill-kubeconfig.js')).drillKubeconfig,
)
export const healKubeconfig = loadOnCall(
  async () => (await import('./commands/drill-kubeconfig.js')).healKubeconfig,
)
export const planKubeconfigFaults = loadOnCall(
  async () => (await import('./commands/drill-kubeconfig.js')).planKubeconfigFaults,
)
export const evaluate = loadOnCall(
  async () => (await import('./commands/drill-records.js')).evaluate,
)
export const forget = loadOnCall(async () => (await import('./commands/observe.js')).forget)
export const observe = loadOnCall(async () => (await import('./commands/observe.js')).observe)
export const heal = loadOnCall(async () => (await import('./commands/heal.js')).heal)
export const checkCis = loadOnCall(async () => (await import('./commands/cis.js')).checkCis)
export const restore = loadOnCall(async () => (await import('./commands/restore.js')).restore)
export const testBackupRestore = loadOnCall(
  async () => (await import('./commands/test-restore.js')).testBackupRestore,
)
export const advise = loadOnCall(async () => (await import('./commands/advise.js')).advise)
