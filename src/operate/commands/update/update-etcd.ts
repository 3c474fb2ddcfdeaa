import { pick } from '../../../machine/ssh-fleet.js'
import { etcdMachines, hasEtcdPod } from '../../../model/cluster.js'
import type { MachineFacts } from '../../../model/observed.js'
import { isRestartUnfinished, restartEtcdPod } from '../../../steps/control-plane.js'
import { programUpdate, updateText } from '../../../steps/newer-version.js'
import { notifyUnit } from '../../../steps/pending.js'
import { installPrograms } from '../../../steps/programs.js'
import type { StepWork } from '../../../steps/step.js'
import { backupBeforeChange } from '../../backup/save-backup.js'
import { bundlesOf } from '../../reconcile/install/bundles-by-architecture.js'
import { programsOf } from '../../reconcile/install/prepare-bundle.js'
import { uploadImages, uploadPrograms } from '../../reconcile/install/upload.js'
import type { FindUpdate } from './component-update.js'

const programs = ['etcd', 'etcdctl', 'etcdutl'] as const
const unit = 'etcd.service'

/**
 * A newer etcd in this release of quorate. Before the first member changes, saves a backup on this
 * computer.
 */
export const findEtcdUpdate: FindUpdate = async (session, options) => {
  const { cluster, ctx } = session
  const { bundleVersions } = await programsOf(cluster)

  const see = (facts: MachineFacts) => {
    const { versions, unfinished } = programUpdate(programs, facts, bundleVersions)
    return { versions, reason: updateText(versions.slice(0, 1), unfinished) }
  }

  const all = await Promise.all(etcdMachines(cluster).map(({ name }) => ctx.facts(name)))
  const machines = all
    .map((facts) => ({ machine: facts.machine, ...see(facts) }))
    .filter(({ reason }) => reason !== '')
  const hasPod = (machine: string): boolean => hasEtcdPod(pick(cluster.machines, machine))

  const work: StepWork = {
    observe: async (_, machine) => {
      const { reason } = see(await ctx.facts(machine))
      return reason === ''
        ? { state: 'done' }
        : { state: 'todo', reason, interrupts: hasPod(machine) ? ['etcd', 'api-server'] : ['etcd'] }
    },
    run: async (_, machine) => {
      const { versions } = see(await ctx.facts(machine))
      // The version of the programs shows that the update is complete, so those of a pod, which
      // runs an image, change last.
      if (hasPod(machine)) await restartEtcdPod(ctx, machine)
      if (versions.length > 0) await installPrograms.run(ctx, machine)
      if (!hasPod(machine)) await notifyUnit(ctx, machine, unit, 'restart')
      ctx.forget(machine)
    },
  }

  return {
    machines,
    continues: all.some(isRestartUnfinished),
    prepare: async () => {
      const bundles = bundlesOf({ cluster, fleet: ctx.fleet }, options)
      await bundles.main()

      const path = await backupBeforeChange(session, `before-etcd-${bundleVersions.etcd}`)
      ctx.emit({ type: 'note', level: 'info', text: `backup from before the update: ${path}` })

      const upload = async (machine: string): Promise<void> => {
        const target = ctx.fleet.machine(machine)
        const bundle = await bundles.for(target)
        if (hasPod(machine)) await uploadImages(target, bundle, ['etcd'])
        await uploadPrograms(target, bundle, programs)
      }

      await Promise.all(
        machines
          .filter(({ versions }) => versions.length > 0)
          .map(({ machine }) => upload(machine)),
      )
    },
    work,
  }
}
