/** The commands as functions. They return values and emit events. */

export { rotateKey } from '../features/encryption/operate/rotate-key.js'
export { type MetricsConfig, metricsConfig } from '../features/metrics/operate.js'
export { bugReport } from './bug-report/collect.js'
export { adopt } from './commands/adopt.js'
export { advise } from './commands/advise.js'
export { apply, up } from './commands/apply.js'
export { type BackupMade, createBackup, listBackups, verifyBackup } from './commands/backup.js'
export { listCertificates, renewCertificates } from './commands/certs.js'
export { checkCis } from './commands/cis.js'
export { countFailovers, type FailoverCounts } from './commands/count-failovers.js'
export { doctor } from './commands/doctor.js'
export { down } from './commands/down.js'
export { drainMachine, uncordonMachine } from './commands/drain.js'
export { drill, planFaults } from './commands/drill.js'
export {
  drillKubeconfig,
  healKubeconfig,
  planKubeconfigFaults,
} from './commands/drill-kubeconfig.js'
export { evaluate } from './commands/drill-records.js'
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
export { heal } from './commands/heal.js'
export { listImages, pruneImages } from './commands/images.js'
export { kubeconfig, kubectl, ssh } from './commands/kubectl.js'
export { leave, planLeave } from './commands/leave.js'
export { loadImages, removeImages } from './commands/load-images.js'
export { machines } from './commands/machines.js'
export { forget, type ObservedCluster, observe } from './commands/observe.js'
export { openBackup } from './commands/open-backup.js'
export { plan } from './commands/plan.js'
export { preflight } from './commands/preflight.js'
export { rebootMachines } from './commands/reboot.js'
export { inspectSurvivingEtcdData, recover, type SurvivingEtcdData } from './commands/recover.js'
export { restore } from './commands/restore.js'
export { planRotation, rotateCAs } from './commands/rotate-ca.js'
export { listSetAside, pruneSetAside } from './commands/set-aside.js'
export { check, status } from './commands/status.js'
export { testBackupRestore } from './commands/test-restore.js'
export { planUpdate, update } from './commands/update/update.js'
export { planUpgrade, upgrade } from './commands/upgrade.js'
export { userKubeconfig } from './commands/user-kubeconfig.js'
