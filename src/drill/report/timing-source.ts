import type { DrillReport } from './drill-report.js'

/** Says whether the cluster's timing was observed or comes from a profile. */
export const describeTimingSource = ({
  cluster,
  timing,
}: Pick<DrillReport, 'cluster' | 'timing'>): string =>
  cluster.observed ? 'timing as observed' : `timing profile ${timing.name}`
