import { readFileSync } from 'node:fs'
import {
  buildConfigPair,
  cases,
  correctPair,
  diagnosePair,
  type KeepalivedCase,
} from '../../test/doctor/keepalived/support/configs.js'
import { findRealBinaries } from '../../test/support/real/binaries.js'
import { runInSandbox } from '../../test/support/real/inside.js'
import type { Comparison } from './comparison.js'

const timeoutS = 45
const endless = Number.POSITIVE_INFINITY

/** Two hosts in network namespaces, with the keepalived and haproxy of the bundle. */
const measureOutageMs = async (
  root: string,
  [first, second]: readonly [string, string],
  fault: string,
): Promise<number> => {
  const files = {
    '/lb-1.conf': first,
    '/lb-2.conf': second,
    '/pair': readFileSync('bench/on-machine/vrrp-pair.sh', 'utf8'),
  }

  const { exit, output } = await runInSandbox(root, files, ['/pair', fault, String(timeoutS)], {
    address: '10.99.0.2',
    timeoutMs: 120_000,
  })
  if (exit !== 0) throw new Error(output)

  return output.trim() === 'none' ? endless : Number.parseInt(output, 10)
}

const compare = async (
  root: string,
  { rule: name, parts, holder, fault }: KeepalivedCase,
): Promise<Comparison> => {
  const rule = `keepalived/${name}`
  const pair = buildConfigPair(parts, holder)
  const finding = diagnosePair(pair).find(
    (candidate) => candidate.rule === rule && candidate.host === 'lb-1',
  )
  if (!finding) throw new Error(`doctor does not find ${rule}`)

  const predicted =
    finding.outages?.find((outage) => outage.fault === fault)?.span ?? 'until repaired'
  return {
    rule,
    description: fault ? `outage after ${fault}` : 'outage without a fault',
    predicted: predicted === 'until repaired' ? { lowMs: endless, highMs: endless } : predicted,
    mistakeMs: await measureOutageMs(root, pair, fault),
    correctedMs: await measureOutageMs(root, correctPair(pair), fault),
  }
}

export const startKeepalivedComparisons = (): Promise<Comparison>[] => {
  const binaries = findRealBinaries()
  return cases.map(async (testCase) => compare((await binaries).root, testCase))
}
