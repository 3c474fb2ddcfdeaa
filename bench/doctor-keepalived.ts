import { readFileSync } from 'node:fs'
import { seriousOutageMs, spanText } from '../src/doctor/finding.js'
import { cases, corrected, findingsOfPair, pairOf } from '../test/doctor/keepalived-files.js'
import { runInside } from '../test/real/inside.js'
import { findPrograms } from '../test/real/programs.js'
import { columns, notMeasured } from './support/figures.js'

// Runs each mistake in keepalived.conf and its correction with the real keepalived and haproxy, and compares the outage with the
// consequence that `quorate doctor` predicts. Needs root; the two hosts are network namespaces.
const patienceS = 45
const { root } = await findPrograms()
const script = readFileSync('bench/on-machine/vrrp-pair.sh', 'utf8')

const outageMs = async ([first, second]: readonly [string, string], fault: string): Promise<number> => {
  const files = { '/lb-1.conf': first, '/lb-2.conf': second, '/pair': script }
  const { exit, output } = await runInside(root, files, ['/pair', fault, String(patienceS)], { address: '10.99.0.2', timeoutMs: 120_000 })
  if (exit !== 0) notMeasured(output)
  return output.trim() === 'none' ? Number.POSITIVE_INFINITY : Number.parseInt(output, 10)
}

const text = (ms: number): string => (ms === Number.POSITIVE_INFINITY ? `over ${patienceS} s` : `${(ms / 1000).toFixed(1)} s`)

const rows = await Promise.all(
  cases.map(async ({ rule, parts, holder, fault }) => {
    const pair = pairOf(parts, holder)
    const finding = findingsOfPair(pair).find((one) => one.rule === `keepalived/${rule}` && one.host === 'lb-1')
    if (!finding) throw new Error(`doctor does not find ${rule}`)
    const predicted = finding.outages?.find((one) => one.fault === fault)?.span ?? 'until repaired'
    const repaired = corrected(parts, finding.correction)
    const [first] = pairOf(repaired, holder)
    const [, second] = pairOf({ ...repaired, instance: (repaired.instance ?? []).filter((line) => !line.startsWith('priority')) })
    const mistakeMs = await outageMs(pair, fault)
    const correctedMs = await outageMs([first, second], fault)
    const agrees =
      predicted === 'until repaired'
        ? mistakeMs === Number.POSITIVE_INFINITY
        : mistakeMs >= predicted.lowMs && mistakeMs <= predicted.highMs
    if (!agrees || !(correctedMs < seriousOutageMs)) notMeasured(`${rule}: the outage is not as predicted`)
    return [rule, fault || 'none', predicted === 'until repaired' ? predicted : spanText(predicted), text(mistakeMs), text(correctedMs)]
  }),
)
const heads = ['Mistake', 'Fault', 'Predicted', 'Measured', 'Corrected']
columns([heads, ...rows])
console.log(JSON.stringify({ title: 'Mistakes in keepalived.conf', columns: heads, rows }))
