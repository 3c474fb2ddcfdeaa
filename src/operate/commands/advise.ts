import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Advice, buildAdvice, type KnownOutage } from '../../advise/advice.js'
import type { MachineReliability } from '../../advise/availability.js'
import {
  findWorstMeasuredOutage,
  machineLossFaultIds,
  machineRebootFaultIds,
} from '../../advise/measured-outage.js'
import { smallCluster } from '../../config/init.js'
import type { PredictionKey } from '../../drill/faults/fault.js'
import { predict } from '../../drill/predict.js'
import { parseReport } from '../../drill/report/json.js'
import type { Cluster } from '../../model/cluster.js'
import type { Target } from '../access/cluster-target.js'
import { findRunningTarget } from '../access/find-target.js'
import { getDrillsDir } from '../state/state.js'

/** The outage in the last drill that had such a fault. A drill that was killed has no report. */
const findLastDrilledOutage = async (
  { cluster, state }: Target,
  faults: RegExp,
): Promise<KnownOutage | undefined> => {
  const directory = getDrillsDir(cluster.name, state.providerName)
  const runs = existsSync(directory) ? await readdir(directory) : []
  const reportFiles = runs.map((run) => join(directory, run, 'report.json'))
  const newestFirst = reportFiles.sort().reverse()

  for (const file of newestFirst) {
    if (!existsSync(file)) continue

    const report = parseReport(await readFile(file, 'utf8'), file)
    const outage = findWorstMeasuredOutage(report, faults)
    if (outage) return outage
  }

  return undefined
}

/**
 * Compares control plane topologies by their expected downtime. With a cluster, the length of
 * a failover comes from its last drill, or else from its timing profile. Throws unknown-cluster,
 * record-damaged.
 */
export const advise = async (
  fileOrName: string | undefined,
  assumptions: MachineReliability & { allowedMs?: number },
): Promise<Advice> => {
  const target =
    fileOrName === undefined ? undefined : await findRunningTarget(fileOrName, () => {})
  const model: Cluster = { ...smallCluster(), timing: target?.cluster.timing ?? 'standard' }

  const estimateOutage = async (faults: RegExp, key: PredictionKey): Promise<KnownOutage> => {
    const measuredOutage = target && (await findLastDrilledOutage(target, faults))
    return measuredOutage ?? { ms: predict(key, model).worstMs, source: 'prediction' }
  }

  return buildAdvice({
    ...assumptions,
    ...(target && { cluster: target.cluster.name }),
    timing: model.timing,
    failure: await estimateOutage(machineLossFaultIds, 'control-plane-lost'),
    reboot: await estimateOutage(machineRebootFaultIds, 'control-plane-stopped'),
  })
}
