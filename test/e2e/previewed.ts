import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import type { Event } from '../../src/model/event.js'
import { listPlannedSteps } from '../../src/model/plan.js'
import type { Ended } from './quorate.js'

/** The events of all commands in a journal. A kill can leave a line incomplete. */
export const journalEvents = (journal: string): Event[] =>
  readFileSync(journal, 'utf8')
    .split('\n')
    .flatMap((line) => {
      try {
        return [JSON.parse(line)]
      } catch {
        return []
      }
    })

/**
 * Previews a command. The result is to be called after the command: it must have changed nothing
 * but what the preview showed as open.
 */
export const previewed = async (
  journal: string,
  run: (args: string[]) => Promise<Ended>,
  args: readonly string[],
): Promise<() => void> => {
  const known = journalEvents(journal).length
  const { exit, out, err } = await run([...args, '--dry-run', '-o', 'json'])
  expect(out, err).toMatch(/^\{/)

  const shown = JSON.parse(out)
  const plan = shown.plan ?? shown
  const open = listPlannedSteps(plan).flatMap(({ id, state }) => (state === 'done' ? [] : [id]))
  expect
    .soft(
      exit,
      JSON.stringify([plan.refusals, listPlannedSteps(plan).filter(({ problem }) => problem)]),
    )
    .toBe(0)

  return () => {
    const events = journalEvents(journal).slice(known)
    const changed = events.flatMap((event) =>
      event.type === 'step.done' && event.changed ? [event.step] : [],
    )
    const unnamed = events.filter(
      ({ type, step }) => type === 'step.started' && changed.includes(step) && !open.includes(step),
    )

    expect(changed).not.toEqual([])

    const report = `${args.join(' ')} ran steps that were done in its preview`
    expect
      .soft([...new Set(unnamed.map(({ step, reason }) => `${step}: ${reason}`))], report)
      .toEqual([])
  }
}
