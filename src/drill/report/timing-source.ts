import type { DrillReport } from './drill-report.js'

/** Says whether the cluster's timing was observed or comes from a profile. */
export const describeTimingSource = ({
  cluster,
  timing,
}: Pick<DrillReport, 'cluster' | 'timing'>): string => {
  if (cluster.apiOnly) return 'settings unknown'
  return cluster.observed ? 'timing as observed' : `timing profile ${timing.name}`
}

/** Where etcd runs and what balances the API, if the drill could tell. */
export const listLayoutFacts = ({
  apiOnly,
  topology,
  balancer,
}: DrillReport['cluster']): string[] => (apiOnly ? [] : [topology, balancer])
