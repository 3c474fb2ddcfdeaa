import { getMachineByName } from '../../../machine/ssh-fleet.js'
import { etcdMachines, hasEtcdPod } from '../../../model/cluster.js'
import type { MachineFacts } from '../../../model/observed.js'
import { installBinaries } from '../../../steps/binaries.js'
import { isRestartUnfinished, restartEtcdPod } from '../../../steps/control-plane.js'
import { withAdmissionGuard } from '../../../steps/kubelet-admission/guard.js'
import { describeVersionUpdates, planBinaryUpdate } from '../../../steps/newer-version.js'
import { notifyUnit } from '../../../steps/pending-units.js'
import type { StepWork } from '../../../steps/step.js'
import { backupBeforeChange } from '../../backup/save-backup.js'
import { getBundleMetadata } from '../../reconcile/install/prepare-bundle.js'
import { uploadImages, uploadSelectedBinaries } from '../../reconcile/install/upload.js'
import type { FindUpdate } from './component-update.js'

const binaries = ['etcd', 'etcdctl', 'etcdutl'] as const
const unit = 'etcd.service'

/**
 * Finds members whose etcd is older than this quorate release's. The update saves a local backup
 * before it changes the first member.
 */
export const findEtcdUpdate: FindUpdate = async (session, _options, bundles) => {
  const { cluster, ctx } = session
  const { bundleVersions } = await getBundleMetadata(cluster)

  const findPendingUpdate = (facts: MachineFacts) => {
    const { versions, unfinished } = planBinaryUpdate(binaries, facts, bundleVersions)
    return { versions, reason: describeVersionUpdates(versions.slice(0, 1), unfinished) }
  }

  const memberFacts = await Promise.all(etcdMachines(cluster).map(({ name }) => ctx.facts(name)))
  const machines = memberFacts
    .map((facts) => ({ machine: facts.machine, ...findPendingUpdate(facts) }))
    .filter(({ reason }) => reason !== '')
  const runsAsPod = (machine: string): boolean =>
    hasEtcdPod(getMachineByName(cluster.machines, machine))

  const work: StepWork = {
    observe: async (_, machine) => {
      const { reason } = findPendingUpdate(await ctx.facts(machine))
      if (reason === '') return { state: 'done' }

      return {
        state: 'todo',
        reason,
        interrupts: runsAsPod(machine) ? ['etcd', 'api-server'] : ['etcd'],
      }
    },
    run: async (_, machine) => {
      const { versions } = findPendingUpdate(await ctx.facts(machine))

      // The version of the installed binaries marks the update as complete. A static pod runs from
      // an image, so there the binaries are replaced last.
      if (runsAsPod(machine)) await restartEtcdPod(ctx, machine)
      if (versions.length > 0) await installBinaries.run(ctx, machine)
      if (!runsAsPod(machine)) await notifyUnit(ctx, machine, unit, 'restart')
      ctx.invalidateCache(machine)
    },
  }

  const prepare = async (): Promise<void> => {
    await bundles.main()

    const path = await backupBeforeChange(session, `before-etcd-${bundleVersions.etcd}`)
    ctx.emit({ type: 'note', level: 'info', text: `backup from before the update: ${path}` })

    const upload = async (name: string): Promise<void> => {
      const machine = ctx.fleet.machine(name)
      const bundle = await bundles.for(machine)
      const recipient = { machine, bundle, emit: ctx.emit, signal: ctx.signal }

      if (runsAsPod(name)) await uploadImages(recipient, ['etcd'])
      await uploadSelectedBinaries(recipient, binaries)
    }

    const outdatedMembers = machines.filter(({ versions }) => versions.length > 0)
    await Promise.all(outdatedMembers.map(({ machine }) => upload(machine)))
  }

  return {
    machines,
    continues: memberFacts.some(isRestartUnfinished),
    prepare,
    work: withAdmissionGuard(work, {
      when: async (_, machine) => runsAsPod(machine),
      keepsNode: true,
    }),
  }
}
