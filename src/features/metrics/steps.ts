import { guestScript } from '../../machine/guest-script.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import type { MachineFacts } from '../../model/observed.js'
import type { Difference } from '../../model/plan.js'
import { problem } from '../../model/problem.js'
import type { StepContext } from '../../steps/context.js'
import type { StepWork } from '../../steps/step.js'
import { metricsFiles, metricsPaths, metricsUnitPath, metricsUnits } from './render/services.js'

interface MetricsServiceState {
  /** Units that the machine needs. */
  desired: string[]
  /** Desired units that are not active. */
  inactive: string[]
  /** Files that the machine no longer needs. */
  unused: string[]
}

const inspectMetricsServices = (
  { cluster }: StepContext,
  { machine, files, units }: MachineFacts,
): MetricsServiceState => {
  const paths = metricsFiles(cluster, getMachineByName(cluster.machines, machine)).flatMap(
    ({ path, filled }) => [path, filled?.path],
  )
  const desired = metricsUnits.filter((unit) => paths.includes(metricsUnitPath(unit)))

  return {
    desired,
    inactive: desired.filter((unit) => units[unit] !== 'active'),
    unused: metricsPaths.filter((path) => files[path] !== undefined && !paths.includes(path)),
  }
}

/**
 * Starts the services of `spec.metrics` after `configure` has written their files, and removes
 * those that are disabled. A service that does not start is a warning, because it must not stop a
 * repair.
 */
export const withMetrics = (configure: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const status = await configure.observe(ctx, machine)
    if (status.state === 'blocked') return status

    const { inactive, unused } = inspectMetricsServices(ctx, await ctx.facts(machine))
    if (inactive.length + unused.length === 0) return status

    const reason =
      inactive.length > 0
        ? `${inactive.join(' and ')} not running`
        : 'files of disabled metrics remain'
    const deleted = unused.map((path): Difference => ({ of: path, action: 'delete', lines: [] }))

    return {
      reason,
      ...status,
      state: 'todo',
      differences: [...(status.differences ?? []), ...deleted],
    }
  },
  run: async (ctx, machine) => {
    const { desired, inactive, unused } = inspectMetricsServices(ctx, await ctx.facts(machine))
    await configure.run(ctx, machine)
    if (inactive.length + unused.length === 0) return

    const script = guestScript('steps/optional-services.sh', {
      wanted: desired.join(' '),
      unwanted: metricsUnits.filter((unit) => unused.includes(metricsUnitPath(unit))).join(' '),
      files: unused.join(' '),
    })

    const { stdout } = await ctx.fleet.machine(machine).sh(script, { timeoutMs: 120_000 })
    ctx.invalidateCache(machine)
    for (const reason of stdout.split('\n').filter(Boolean)) {
      ctx.emit({
        type: 'warned',
        problem: problem('metrics-not-served', { reason }, { machine, severity: 'warning' }),
      })
    }
  },
})
