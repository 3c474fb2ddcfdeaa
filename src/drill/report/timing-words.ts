import type { DrillReport } from './drill-report.js'

/** Where the timing of a drill's cluster comes from. */
export const timingInWords = ({
  cluster,
  timing,
}: Pick<DrillReport, 'cluster' | 'timing'>): string =>
  cluster.observed ? 'timing as observed' : `timing profile ${timing.name}`
