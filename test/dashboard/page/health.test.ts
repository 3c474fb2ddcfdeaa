import { describe, expect, it } from 'vitest'
import { summarizeHealth } from '../../../src/dashboard/page/health.js'
import { splitHint } from '../../../src/dashboard/page/hint.js'
import { buildClusterDrawing } from '../../../src/dashboard/page/tiles.js'
import type { Snapshot } from '../../../src/model/snapshot.js'
import { sampleSnapshot } from './support/views.js'

const buildSnapshot = (change: (snapshot: Snapshot) => unknown): Snapshot => {
  const snapshot = sampleSnapshot()
  change(snapshot)
  return snapshot
}

describe('the health summary', () => {
  it.each([
    ['a healthy cluster', sampleSnapshot(), 'Redundant', undefined],
    ['a lost worker', sampleSnapshot({ down: ['w-1'] }), 'Needs attention', 'quorate up prod.yaml'],
    ['a lost standby', sampleSnapshot({ down: ['lb-2'] }), 'Not redundant', 'quorate up prod.yaml'],
    [
      'a lost quorum',
      sampleSnapshot({ down: ['cp-1', 'cp-2'] }),
      'Failing',
      'quorate up prod.yaml',
    ],
    [
      'two holders, before a check fails',
      buildSnapshot((snapshot) => snapshot.virtualIp?.holders.push('lb-2')),
      'Failing',
      'quorate check prod.yaml',
    ],
    ['old data', sampleSnapshot({ ageMs: 700_000 }), 'Stale', 'quorate check prod.yaml'],
    [
      'a layer that was never seen',
      buildSnapshot((snapshot) => snapshot.layers.pop()),
      'Unknown',
      undefined,
    ],
  ])('for %s', (_, snapshot, word, hint) => {
    const health = summarizeHealth(snapshot, { nowMs: Date.now(), lost: false })
    expect([health.word, health.hint]).toEqual([word, hint])
  })
})

it.each([
  ['bad', ['lb-2']],
  ['open', []],
])(
  'marks a balancer with an unobserved proxy as %s, although SSH worked recently',
  (mark, unreachable) => {
    const snapshot = buildSnapshot(({ machines, virtualIp }) => {
      delete machines[1]?.proxy
      virtualIp?.silent.push(...unreachable)
    })
    const { tiles } = buildClusterDrawing(snapshot, { nowMs: Date.now(), lost: false })

    expect(
      tiles.filter((tile) => tile.mark !== 'good').map((tile) => [tile.name, tile.mark]),
    ).toEqual([['lb-2', mark]])
  },
)

it.each([
  ['good', 1],
  ['bad', 3],
])('marks a balancer as %s if %d backends are down', (mark, downCount) => {
  const snapshot = buildSnapshot(({ machines }) => {
    for (const backend of machines[1].proxy.backends.slice(0, downCount)) backend.up = false
  })
  const { tiles } = buildClusterDrawing(snapshot, { nowMs: Date.now(), lost: false })

  expect(tiles.find(({ name }) => name === 'lb-2').mark).toBe(mark)
})

describe('the commands in a hint', () => {
  it.each([
    ['quorate up ./prod.yaml', ['quorate up ./prod.yaml']],
    ['quorate ssh lb-1 -- "cut -d, -f1; true"', ['quorate ssh lb-1 -- "cut -d, -f1; true"']],
    ['see the difference: quorate plan. Make the same edit', ['quorate plan']],
    [
      'first: quorate status; then: quorate heal (it reverts faults)',
      ['quorate status', 'quorate heal'],
    ],
    ['quorate only observes this cluster, so repair it with your own tools', []],
    ['wait until quorate has ended', []],
  ])('%s', (hint, commands) => {
    expect(splitHint(hint).flatMap((part) => (part.isCommand ? [part.text] : []))).toEqual(commands)
  })
})
