import { controlPlanes } from '../../model/cluster.js'
import type { Session } from '../../operate/access/session.js'
import type { Contribution } from '../../operate/change/contribution.js'
import { readPossibleSpecs } from '../../operate/state/applied.js'
import { hasFastFailover } from './model.js'
import { fastFailoverStage } from './plan.js'
import { reconcileFastFailover } from './steps.js'

/** Starts the service on the control planes, and removes it from machines that may have had it. */
export const contributeFastFailover = async ({
  cluster,
  state,
}: Session): Promise<Contribution> => {
  const specs = [cluster, ...(await readPossibleSpecs(state))].filter(hasFastFailover)
  if (specs.length === 0) return {}

  const names = specs.flatMap(controlPlanes).map(({ name }) => name)
  const machines = cluster.machines.filter(({ name }) => names.includes(name))

  return {
    stages: [fastFailoverStage(cluster, machines)],
    work: { 'fast-failover/service': reconcileFastFailover },
  }
}
