// The rules of a run: what is skipped, what runs twice, and what counts as a failure.
import { outcome, sum } from './outcome.mjs'
import { isIn, projectOf } from './projects.mjs'

const minute = 60_000

/** `work` gets the limit of `minutes`, or the time that is left for the whole run. */
const runWithTimeout = (label, minutes, { nowMs, endMs }, work) => {
  const remainingMs = endMs - nowMs()
  if (remainingMs > 0) return work(Math.min(remainingMs, minutes * minute))

  return outcome({
    failures: [`${label}: not started, because the time of QUORATE_TEST_MINUTES ran out`],
  })
}

const getMinutes = ({ minutes, minutesByPath = {} }, file) =>
  Object.entries(minutesByPath).find(([path]) => isIn(file, [path]))?.[1] ?? minutes

/** Why tests that need the stages of these rows cannot run, if they cannot. */
const findObstacle = (rows) => {
  const names = rows.filter((row) => !row.optional && row.passed === 0).map((row) => row.name)
  return names.length > 0 ? `needs ${names.join(' and ')}, which did not pass` : undefined
}

/**
 * A shared computer can stop for a moment, which a cluster detects as a fault. So in CI, a file on
 * machines that failed runs once more.
 */
const runAlone = async (stage, file, context) => {
  const startedMs = context.nowMs()
  const record = context.ledger.begin(file)
  const attempt = () =>
    runWithTimeout(file, getMinutes(stage, file), context, (limitMs) =>
      context.runFiles(projectOf(file), [file], limitMs),
    )

  let result = await attempt()
  // The ledger gets the first attempt, unless the end of the whole run has cut it short.
  const obstacle =
    context.nowMs() < context.endMs
      ? record({ ...result, ms: context.nowMs() - startedMs, isRelease: context.isRelease })
      : undefined
  if (obstacle) context.say(`== ${file} is not recorded in the ledger: ${obstacle}`)

  if (
    stage.machines &&
    context.isCi &&
    result.failures.length > 0 &&
    !result.isLate &&
    context.nowMs() < context.endMs
  ) {
    context.say(`\n== ${file} failed, and runs a second time`)
    result = { ...(await attempt()), repeats: [{ file, failures: result.failures }] }
  }

  const ms = context.nowMs() - startedMs
  context.say(`== ${file}: ${Math.round(ms / 1000)} s`)
  return { ...result, name: file, ms }
}

const runStage = async (stage, rows, context) => {
  const skipStage = (reason) =>
    outcome({
      skips: (stage.command ? [stage.name] : stage.files).map((label) => `${label}: ${reason}`),
    })

  const obstacle = findObstacle(rows.filter((row) => stage.needs?.includes(row.name)))
  if (obstacle) return skipStage(obstacle)
  if ((stage.root || stage.machines) && !context.isRoot) return skipStage('needs root')

  context.say(`\n== ${stage.name}`)
  if (stage.command) {
    return runWithTimeout(stage.name, stage.minutes, context, async (limitMs) => {
      const { failure } = await context.runProgram(stage.command, { limitMs, isHeld: stage.beside })
      return outcome(failure ? { failures: [`${stage.name}: ${failure}`] } : { passed: 1 })
    })
  }

  const parts = []
  if (stage.machines || stage.alone) {
    for (const file of stage.files) {
      const reason = findObstacle(rows.filter((row) => isIn(file, row.neededBy ?? [])))
      if (reason) parts.push({ ...outcome({ skips: [`${file}: ${reason}`] }), name: file, ms: 0 })
      else parts.push(await runAlone(stage, file, context))
    }

    return { ...sum(parts), parts }
  }

  for (const project of new Set(stage.files.map(projectOf))) {
    const files = stage.files.filter((file) => projectOf(file) === project)
    parts.push(
      await runWithTimeout(project, stage.minutes, context, (limitMs) =>
        context.runFiles(project, files, limitMs),
      ),
    )
  }

  return sum(parts)
}

const withoutUnexpectedSkips = (result, expectedSkips) => {
  const isExpected = (skip) => expectedSkips.some(({ start }) => skip.startsWith(start))
  const unexpected = result.skips
    .filter((skip) => !isExpected(skip))
    .map((skip) => `unexpected skip: ${skip}`)

  return {
    ...result,
    skips: result.skips.filter(isExpected),
    failures: [...result.failures, ...unexpected],
  }
}

/**
 * Runs the stages, and returns an outcome with `name` and `ms` for each. `earlier` has those of the
 * run that this one continues.
 */
export const runStages = async (stages, context, earlier = []) => {
  const rows = []

  const runTimedStage = async (stage) => {
    const startedMs = context.nowMs()
    const result = await runStage(stage, [...earlier, ...rows], context)
    const finalResult =
      context.isCi || stage.forbidsSkips
        ? withoutUnexpectedSkips(result, context.expectedSkips)
        : result

    return {
      ...finalResult,
      name: stage.name,
      optional: stage.optional,
      neededBy: stage.neededBy,
      ms: context.nowMs() - startedMs,
    }
  }

  let concurrentRuns = []
  for (const stage of stages) {
    if (!stage.isNamed && earlier.some((row) => row.name === stage.name)) continue

    concurrentRuns.push(runTimedStage(stage))
    if (stage.beside) continue

    rows.push(...(await Promise.all(concurrentRuns)))
    concurrentRuns = []
  }

  return [...earlier, ...rows, ...(await Promise.all(concurrentRuns))]
}
