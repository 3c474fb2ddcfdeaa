import type { CommandSpec, GroupSpec } from './command.js'
import { adopt } from './commands/adopt.js'
import { advise } from './commands/advise.js'
import { apply } from './commands/apply.js'
import { backupCreate } from './commands/backup-create.js'
import { backupList } from './commands/backup-list.js'
import { backupVerify } from './commands/backup-verify.js'
import { bundleBuild } from './commands/bundle-build.js'
import { bundleExport } from './commands/bundle-export.js'
import { bundleImport } from './commands/bundle-import.js'
import { bundleList } from './commands/bundle-list.js'
import { bundlePrune } from './commands/bundle-prune.js'
import { bundleVerify } from './commands/bundle-verify.js'
import { bundleVersions } from './commands/bundle-versions.js'
import { certsList } from './commands/certs-list.js'
import { certsRenew } from './commands/certs-renew.js'
import { certsRotateCa } from './commands/certs-rotate-ca.js'
import { check } from './commands/check.js'
import { completion } from './commands/completion.js'
import { configDefaults } from './commands/config-defaults.js'
import { configExplain } from './commands/config-explain.js'
import { configSchema } from './commands/config-schema.js'
import { configValidate } from './commands/config-validate.js'
import { dashboard } from './commands/dashboard.js'
import { doctor } from './commands/doctor.js'
import { down } from './commands/down.js'
import { drill } from './commands/drill.js'
import { elect } from './commands/elect.js'
import { electStatus } from './commands/elect-status.js'
import { etcdAlarms } from './commands/etcd-alarms.js'
import { etcdDefrag } from './commands/etcd-defrag.js'
import { etcdMembers } from './commands/etcd-members.js'
import { etcdMoveLeader } from './commands/etcd-move-leader.js'
import { etcdSnapshot } from './commands/etcd-snapshot.js'
import { etcdStatus } from './commands/etcd-status.js'
import { explain } from './commands/explain.js'
import { exporter } from './commands/exporter.js'
import { heal } from './commands/heal.js'
import { imageList } from './commands/image-list.js'
import { imageLoad } from './commands/image-load.js'
import { imagePrune } from './commands/image-prune.js'
import { imageRemove } from './commands/image-remove.js'
import { init } from './commands/init.js'
import { judge } from './commands/judge.js'
import { kubeconfig } from './commands/kubeconfig.js'
import { kubectl } from './commands/kubectl.js'
import { leave } from './commands/leave.js'
import { machineAdd } from './commands/machine-add.js'
import { machineDrain } from './commands/machine-drain.js'
import { machineFence } from './commands/machine-fence.js'
import { machineReboot } from './commands/machine-reboot.js'
import { machineRemove } from './commands/machine-remove.js'
import { machineReplace } from './commands/machine-replace.js'
import { machineUncordon } from './commands/machine-uncordon.js'
import { machineList, machines } from './commands/machines.js'
import { metricsConfig } from './commands/metrics-config.js'
import { plan } from './commands/plan.js'
import { preflight } from './commands/preflight.js'
import { recover } from './commands/recover.js'
import { report } from './commands/report.js'
import { restore } from './commands/restore.js'
import { secretsRotateKey } from './commands/secrets-rotate-key.js'
import { setAsideList, setAsidePrune } from './commands/set-aside.js'
import { ssh } from './commands/ssh.js'
import { status } from './commands/status.js'
import { up } from './commands/up.js'
import { upgrade } from './commands/upgrade.js'
import { version } from './commands/version.js'
import type { HelpSection } from './help.js'

/**
 * All commands. The parser, help, completion and docs/reference/commands.md are generated from this
 * table.
 */
export const commands: readonly CommandSpec[] = [
  advise,
  init,
  configValidate,
  configDefaults,
  configSchema,
  configExplain,
  bundleBuild,
  bundleList,
  bundleVersions,
  bundleVerify,
  bundleExport,
  bundleImport,
  bundlePrune,
  up,
  preflight,
  apply,
  upgrade,
  adopt,
  leave,
  plan,
  down,
  status,
  check,
  doctor,
  dashboard,
  exporter,
  machines,
  machineList,
  machineAdd,
  machineRemove,
  machineDrain,
  machineUncordon,
  machineFence,
  machineReboot,
  machineReplace,
  metricsConfig,
  etcdStatus,
  etcdMembers,
  etcdAlarms,
  etcdMoveLeader,
  etcdDefrag,
  etcdSnapshot,
  certsList,
  certsRenew,
  certsRotateCa,
  secretsRotateKey,
  backupCreate,
  backupList,
  backupVerify,
  restore,
  recover,
  setAsideList,
  setAsidePrune,
  drill,
  heal,
  report,
  judge,
  imageLoad,
  imageList,
  imageRemove,
  imagePrune,
  ssh,
  kubeconfig,
  kubectl,
  elect,
  electStatus,
  explain,
  completion,
  version,
]

export const groups: readonly GroupSpec[] = [
  { path: 'config', summary: 'Validate and explain the cluster file' },
  { path: 'machine', summary: 'Add, remove, drain, reboot and replace machines' },
  { path: 'metrics', summary: 'Write the files for Prometheus and Grafana' },
  { path: 'etcd', summary: 'Inspect and maintain the etcd members' },
  { path: 'backup', summary: 'Save a cluster, list and verify backups' },
  {
    path: 'set-aside',
    summary: 'List and delete the data and files that quorate kept when it replaced them',
  },
  { path: 'certs', summary: 'List and renew certificates, replace certificate authorities' },
  { path: 'secrets', summary: 'Replace the key that encrypts Secrets' },
  { path: 'image', summary: 'Load, list and remove the images of your applications' },
  { path: 'bundle', summary: 'Build, list, verify, export, import and prune the components' },
]

/** Order of the commands in `quorate --help`. */
export const sections: readonly HelpSection[] = [
  { title: 'Describe a cluster', commands: ['advise', 'init', 'config', 'bundle'] },
  {
    title: 'Create and change a cluster',
    commands: [
      'up',
      'preflight',
      'plan',
      'apply',
      'upgrade',
      'machine',
      'etcd',
      'certs',
      'secrets',
      'adopt',
      'leave',
      'down',
    ],
  },
  {
    title: 'Inspect a cluster',
    commands: ['status', 'check', 'doctor', 'dashboard', 'exporter', 'metrics', 'machines'],
  },
  {
    title: 'Protect a cluster against loss',
    commands: ['backup', 'restore', 'recover', 'set-aside'],
  },
  { title: 'Test failover', commands: ['drill', 'heal', 'judge'] },
  { title: 'Access a cluster', commands: ['kubectl', 'kubeconfig', 'image', 'ssh'] },
  { title: 'Run a command on one machine at a time', commands: ['elect', 'elect-status'] },
  { title: 'Help', commands: ['explain', 'report', 'completion', 'version'] },
]

/** The summary of each top-level command and group. */
export const entries: ReadonlyMap<string, string> = new Map(
  [...commands.filter((command) => !command.path.includes(' ')), ...groups].map((spec) => [
    spec.path,
    spec.summary,
  ]),
)
