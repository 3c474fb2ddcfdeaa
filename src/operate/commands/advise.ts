import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Advice, adviceFor, type KnownOutage } from '../../advise/advice.js'
import type { Machines } from '../../advise/availability.js'
import { drilledOutage, lossOfMachine, rebootOfMachine } from '../../advise/drilled-outage.js'
import { smallCluster } from '../../config/init.js'
import type { PredictionKey } from '../../drill/faults/fault.js'
import { predict } from '../../drill/predict.js'
import { parseReport } from '../../drill/report/json.js'
import type { Cluster } from '../../model/cluster.js'
import type { Target } from '../access/place.js'
import { findRunning } from '../access/target.js'
import { drillsOf } from '../state/state.js'

/** The outage in the last drill that had such a fault. A drill that was killed has no report. */
const findLastDrilledOutage = async (
  { cluster, state }: Target,
  faults: RegExp,
): Promise<KnownOutage | undefined> => {
  const directory = drillsOf(cluster.name, state.providerName)
  const runs = existsSync(directory) ? await readdir(directory) : []
  const reportFiles = runs.map((run) => join(directory, run, 'report.json'))
  const newestFirst = reportFiles.sort().reverse()

  for (const file of newestFirst) {
    if (!existsSync(file)) continue

    const report = parseReport(await readFile(file, 'utf8'), file)
    const outage = drilledOutage(report, faults)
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
  assumptions: Machines & { allowedMs?: number },
): Promise<Advice> => {
  const target = fileOrName === undefined ? undefined : await findRunning(fileOrName, () => {})
  const model: Cluster = { ...smallCluster(), timing: target?.cluster.timing ?? 'standard' }

  const estimateOutage = async (faults: RegExp, key: PredictionKey): Promise<KnownOutage> => {
    const measuredOutage = target && (await findLastDrilledOutage(target, faults))
    return measuredOutage ?? { ms: predict(key, model).worstMs, source: 'prediction' }
  }

  return adviceFor({
    ...assumptions,
    ...(target && { cluster: target.cluster.name }),
    timing: model.timing,
    failure: await estimateOutage(lossOfMachine, 'control-plane-lost'),
    reboot: await estimateOutage(rebootOfMachine, 'control-plane-stopped'),
  })
}
