// A drill that was recorded in a lab, as material for sabotage.

import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll } from 'vitest'
import { createFaultRecord } from '../../../src/drill/create-record.js'
import { evaluateRun } from '../../../src/drill/evaluate-run.js'
import { createRun, readHistory, readRun, recordFault } from '../../../src/drill/history/store.js'
import { createLimits } from '../../../src/drill/outage-limits.js'
import { readFaultRecord, readSamples, writeSamples } from '../../../src/drill/record.js'
import { getDrillExitStatus } from '../../../src/drill/report/verdict.js'
import { fixture, unpackTo } from '../../releases/support/fixtures.js'
import { clusters, getFault, getMachines } from './cluster-kinds.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-sabotage-'))
afterAll(() => rmSync(root, { recursive: true }))

const drills = join(unpackTo(root, fixture('e59cc6d6', 'drill.tar.gz')), 'drills/lab-recorded')
const original = join(drills, readdirSync(drills)[0])

/** The records of the control without a fault (1), of a fault (2), or of the real outage (3). */
export const readRecording = async (n = 2) => {
  const { directory } = (await readRun(original)).faults[n - 1]

  return {
    record: await readFaultRecord(directory),
    series: await readSamples(directory),
    history: (await readHistory(directory)).history,
  }
}

/** The recorded fault, with the expectations and limits that the drill gives to the fault `id`. */
export const readAs = async (id: string, kind = 'built', victim = 'cp-2') => {
  const recording = await readRecording()
  const { record, series } = recording
  const [cluster, fault] = [clusters[kind], getFault(id)]
  const victims = getMachines(cluster, victim)
  const environment = { cluster, mayHold: record.mayHold, ...createLimits(cluster, {}) }

  // The lab's pods stand in for the nodes that send these requests in an observed cluster.
  const fromPods = series.filter(({ probe }) => probe === 'Service from a pod')
  series.push(
    ...structuredClone(fromPods).map((each) => ({ ...each, probe: 'Service from a node' })),
  )

  const predicted = environment.predict(fault).headline
  const planned = { ...record.planned, category: fault.category, predicted }
  const { state, moments, effectProof, undoProof, redundancy, owners, leaders } = record
  const limits = Object.entries(environment.limitClients(fault, victims))

  recording.record = {
    ...createFaultRecord(environment, fault, planned, victims),
    ...{ state, moments, effectProof, undoProof, redundancy, owners, leaders },
    limits: Object.fromEntries(
      limits.filter(([client]) => series.some(({ probe }) => probe === client)),
    ),
  }
  if (recording.record.claimSeen) recording.record.claimSeen.seen = true

  return recording
}

/** Lets the fault, and the measurement after it, last longer. No request fails. */
export const prolong = ({ record, series }, holdMs: number, afterMs = 30_000): void => {
  const { moments } = record
  moments.healedMs = moments.brokenMs + holdMs
  moments.toMs = moments.healedMs + afterMs
  moments.redundancyBackMs = moments.toMs
  record.owners[0].toMs = moments.toMs

  for (const each of series) {
    each.intervalMs = Math.max(each.intervalMs, 500)
    each.samples = Array.from(
      { length: (moments.toMs - moments.armedMs) / each.intervalMs },
      (_, i) => ({
        atMs: moments.armedMs + i * each.intervalMs,
        tookMs: 5,
        ok: true,
      }),
    )
  }
}

/** Fails every `every`th request of a client in a period. */
export const failRequests = (
  { series },
  client: string,
  fromMs: number,
  toMs: number,
  every = 1,
): void => {
  for (const { samples } of series.filter(({ probe }) => probe === client)) {
    for (const [i, sample] of samples.entries()) {
      if (sample.atMs < fromMs || sample.atMs >= toMs || i % every > 0) continue
      Object.assign(sample, { ok: false, why: 'timeout' })
    }
  }
}

/** Stores the recording as a drill, and evaluates that as `quorate judge` does. */
export const judge = async ({ record, series, history }) => {
  const { n, id } = record.planned
  const directory = mkdtempSync(join(root, 'drill-'))
  await createRun(directory, { ...(await readRun(original)).head, planned: [record.planned] })

  const recorder = await recordFault(directory, n, id)
  for (const operation of history.operations) recorder.operation(operation)
  for (const event of history.watches) recorder.watchEvent(event)
  for (const final of history.finals) await recorder.final(final)
  await recorder.hashes(history.hashes)
  await recorder.close()
  await recorder.timeline(record)
  await writeSamples(recorder.directory, series)

  const { report } = await evaluateRun(directory, { now: Date.now() })
  rmSync(directory, { recursive: true })

  return { report, fault: report.faults[0], status: getDrillExitStatus(report) }
}
