import { expect } from 'vitest'
import type { ElectorGroup, Fault } from './elector-group.js'

/** Verifies that there were never two active holders. Returns the measured times as text. */
export const expectSingleHolder = (group: ElectorGroup): string => {
  const { takeovers, resource } = group
  // With fencing tokens: accepted writes are in the order of their tokens, and each token belongs
  // to one process.
  const accepted = resource.writes.filter((write) => write.accepted)
  for (const [i, write] of accepted.entries()) {
    if (i > 0) expect(write.token >= (accepted[i - 1]?.token ?? 0n)).toBe(true)
  }

  expect(new Set(accepted.map(({ token, pid }) => `${token} ${pid}`)).size).toBe(
    new Set(accepted.map(({ token }) => token)).size,
  )

  // Without tokens: only a COMMAND that was frozen together with its elector and guard may write
  // again, and is rejected.
  const frozenTokens = new Set(
    takeovers.filter(({ fault }) => fault === 'freeze all').map(({ from }) => from),
  )
  const runs = group.runs()
  const overlaps = runs.slice(1).filter((run, i) => {
    const previous = runs[i]
    return previous && !frozenTokens.has(previous.token) && previous.lastNs >= run.firstNs
  })

  expect(overlaps).toEqual([])

  const refused = resource.writes.filter((write) => !write.accepted)
  expect(refused.filter(({ token }) => !frozenTokens.has(token))).toEqual([])

  const formatSpread = (values: number[]): string => {
    const sorted = values.map(Math.round).sort((a, b) => a - b)
    return `${sorted[0]}/${sorted[sorted.length >> 1]}/${sorted.at(-1)}`
  }

  const formatRow = (fault: Fault): string => {
    const matching = takeovers.filter((takeover) => takeover.fault === fault)
    const [elected, alive, gap] = [
      matching.map((takeover) => takeover.electedMs),
      matching.map((takeover) => takeover.ms),
      matching.map((takeover) => takeover.gapMs),
    ]

    return `${fault.padEnd(12)} n=${matching.length}  elected ${formatSpread(elected)}  COMMAND alive ${formatSpread(alive)}  none alive for ${formatSpread(gap)}`
  }

  const rows = [...new Set(takeovers.map(({ fault }) => fault))].map(formatRow)
  return `ms from the fault, min/median/max\n${rows.join('\n')}\nwrites ${resource.writes.length}, refused ${refused.length}`
}
