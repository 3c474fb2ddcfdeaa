import { execFileSync, spawnSync } from 'node:child_process'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { type Comparison, correctionHelps, matchesPrediction } from './consequences/comparison.js'
import { startKeepalivedComparisons } from './consequences/keepalived.js'
import { startProxyComparisons } from './consequences/proxies.js'
import { notMeasured, printColumns, report } from './support/figures.js'

// Runs frequent mistakes, and doctor's corrections, with the real components, and compares the
// result with the predicted consequence. Needs root, nft, haproxy, and nginx with its stream
// module. The cases mostly wait, so they all run at the same time.
if (process.argv[2] !== 'isolated') {
  const { status } = spawnSync(
    'unshare',
    ['--net', process.execPath, ...process.argv.slice(1), 'isolated'],
    { stdio: 'inherit' },
  )

  process.exit(status ?? 1)
}

execFileSync('ip', ['link', 'set', 'lo', 'up'])

const delay = monitorEventLoopDelay()
setTimeout(() => delay.enable(), 10_000)
const comparisons: Comparison[] = []

for (const result of await Promise.allSettled([
  ...startProxyComparisons(),
  ...startKeepalivedComparisons(),
])) {
  if (result.status === 'fulfilled') comparisons.push(result.value)
  else notMeasured(String(result.reason))
}

// This process plays all clients and API servers, so its own delays would count as outages.
if (delay.max > 1500e6) notMeasured('the computer was too busy')

const formatSeconds = (ms: number): string =>
  Number.isFinite(ms) ? `${(ms / 1000).toFixed(1)} s` : 'no end'

const rows = comparisons.map((comparison) => {
  const { lowMs, highMs } = comparison.predicted
  return {
    rule: comparison.rule,
    measured: comparison.description,
    predicted:
      lowMs === highMs
        ? formatSeconds(highMs)
        : `${formatSeconds(lowMs)} to ${formatSeconds(highMs)}`,
    mistake: formatSeconds(comparison.mistakeMs),
    corrected: formatSeconds(comparison.correctedMs),
    verdict:
      [
        !matchesPrediction(comparison) && 'NOT AS PREDICTED',
        !correctionHelps(comparison) && 'NOT CORRECTED',
      ]
        .filter(Boolean)
        .join(', ') || 'ok',
  }
})

printColumns([Object.keys(rows[0] ?? {}), ...rows.map((row) => Object.values(row))])
const goal = { at: 'least', value: comparisons.length } as const

report(
  'Consequences that doctor predicts',
  [
    {
      name: 'mistakes with the predicted consequence',
      unit: '',
      values: [comparisons.filter(matchesPrediction).length],
      goal,
    },
    {
      name: 'corrections that help',
      unit: '',
      values: [comparisons.filter(correctionHelps).length],
      goal,
    },
  ],
  { cases: rows },
)
