import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import type { Event } from '../../../src/model/event.js'
import { listPlannedSteps } from '../../../src/model/plan.js'
import type { CommandExit } from './quorate.js'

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
 * Runs a command with --dry-run. Call the returned function after the real command: it asserts that
 * only steps which the preview showed as pending have changed anything.
 */
export const previewCommand = async (
  journal: string,
  run: (args: string[]) => Promise<CommandExit>,
  args: readonly string[],
): Promise<() => void> => {
  const earlierEventCount = journalEvents(journal).length
  const { exit, out, err } = await run([...args, '--dry-run', '-o', 'json'])
  expect(out, err).toMatch(/^\{/)

  const preview = JSON.parse(out)
  const plan = preview.plan ?? preview
  const pendingSteps = listPlannedSteps(plan).flatMap(({ id, state }) =>
    state === 'done' ? [] : [id],
  )
  expect
    .soft(
      exit,
      JSON.stringify([plan.refusals, listPlannedSteps(plan).filter(({ problem }) => problem)]),
    )
    .toBe(0)

  return () => {
    const events = journalEvents(journal).slice(earlierEventCount)
    const changedSteps = events.flatMap((event) =>
      event.type === 'step.done' && event.changed ? [event.step] : [],
    )
    const unannouncedSteps = events.filter(
      ({ type, step }) =>
        type === 'step.started' && changedSteps.includes(step) && !pendingSteps.includes(step),
    )

    expect(changedSteps).not.toEqual([])

    const message = `${args.join(' ')} ran steps that were done in its preview`
    expect
      .soft([...new Set(unannouncedSteps.map(({ step, reason }) => `${step}: ${reason}`))], message)
      .toEqual([])
  }
}
