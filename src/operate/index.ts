// The commands as functions. They return values and emit events. Each loads its module when it is
// called, because loading all of them would take longer than most commands run.

export type { MetricsConfig } from '../features/metrics/operate.js'
export type { BackupMade } from './commands/backup.js'
export type { FailoverCounts } from './commands/count-failovers.js'
export type { ObservedCluster } from './commands/observe.js'
export type { SurvivingEtcdData } from './commands/recover.js'

/** A function that returns a promise needs its module only once it is called. */
type AsyncExports<Module> = {
  [Name in keyof Module as Module[Name] extends (...args: never[]) => Promise<unknown>
    ? Name
    : never]: Module[Name]
}

const loadOnCall = <Module extends object>(load: () => Promise<Module>): AsyncExports<Module> =>
  new Proxy({} as AsyncExports<Module>, {
    get:
      (_, name) =>
      async (...args: unknown[]) =>
        Reflect.apply(Reflect.get(await load(), name) as () => unknown, undefined, args),
  })

export const { rotateKey } = loadOnCall(
  () => import('../features/encryption/operate/rotate-key.js'),
)
export const { metricsConfig } = loadOnCall(() => import('../features/metrics/operate.js'))
export const { bugReport } = loadOnCall(() => import('./bug-report/collect.js'))
export const { adopt } = loadOnCall(() => import('./commands/adopt.js'))
export const { advise } = loadOnCall(() => import('./commands/advise.js'))
export const { apply, up } = loadOnCall(() => import('./commands/apply.js'))
export const { createBackup, listBackups, verifyBackup } = loadOnCall(
  () => import('./commands/backup.js'),
)
export const { listCertificates, renewCertificates } = loadOnCall(
  () => import('./commands/certs.js'),
)
export const { checkCis } = loadOnCall(() => import('./commands/cis.js'))
export const { countFailovers } = loadOnCall(() => import('./commands/count-failovers.js'))
export const { doctor } = loadOnCall(() => import('./commands/doctor.js'))
export const { down } = loadOnCall(() => import('./commands/down.js'))
export const { drainMachine, uncordonMachine } = loadOnCall(() => import('./commands/drain.js'))
export const { drillKubeconfig, healKubeconfig, planKubeconfigFaults } = loadOnCall(
  () => import('./commands/drill-kubeconfig.js'),
)
export const { evaluate } = loadOnCall(() => import('./commands/drill-records.js'))
export const { drill, planFaults } = loadOnCall(() => import('./commands/drill.js'))
export const { applyMachineChange, prepareAdd, prepareMove, prepareRemove, prepareReplace } =
  loadOnCall(() => import('./commands/edit-machines.js'))
export const {
  etcdAlarms,
  etcdDefrag,
  etcdDisarm,
  etcdMembers,
  etcdMoveLeader,
  etcdSnapshot,
  etcdStatus,
} = loadOnCall(() => import('./commands/etcd.js'))
export const { canPowerOff, fenceMachine } = loadOnCall(() => import('./commands/fence.js'))
export const { heal } = loadOnCall(() => import('./commands/heal.js'))
export const { listImages, pruneImages } = loadOnCall(() => import('./commands/images.js'))
export const { kubeconfig, kubectl } = loadOnCall(() => import('./commands/kubectl.js'))
export const { leave, planLeave } = loadOnCall(() => import('./commands/leave.js'))
export const { loadImages, removeImages } = loadOnCall(() => import('./commands/load-images.js'))
export const { machines } = loadOnCall(() => import('./commands/machines.js'))
export const { forget, observe } = loadOnCall(() => import('./commands/observe.js'))
export const { openBackup } = loadOnCall(() => import('./commands/open-backup.js'))
export const { plan } = loadOnCall(() => import('./commands/plan.js'))
export const { preflight } = loadOnCall(() => import('./commands/preflight.js'))
export const { rebootMachines } = loadOnCall(() => import('./commands/reboot.js'))
export const { inspectSurvivingEtcdData, recover } = loadOnCall(
  () => import('./commands/recover.js'),
)
export const { restore } = loadOnCall(() => import('./commands/restore.js'))
export const { planRotation, rotateCAs } = loadOnCall(() => import('./commands/rotate-ca.js'))
export const { listSetAside, pruneSetAside, pruneVolumes } = loadOnCall(
  () => import('./commands/set-aside.js'),
)
export const { ssh } = loadOnCall(() => import('./commands/ssh.js'))
export const { check, status } = loadOnCall(() => import('./commands/status.js'))
export const { testBackupRestore } = loadOnCall(() => import('./commands/test-restore.js'))
export const { planUpdate, update } = loadOnCall(() => import('./commands/update/update.js'))
export const { prepareUpgrade } = loadOnCall(() => import('./commands/prepare-upgrade.js'))
export const { planUpgrade, upgrade } = loadOnCall(() => import('./commands/upgrade.js'))
export const { userKubeconfig } = loadOnCall(() => import('./commands/user-kubeconfig.js'))
