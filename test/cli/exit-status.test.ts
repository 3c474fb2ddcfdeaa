import { expect, it } from 'vitest'
import { runCli } from '../../src/cli/run.js'
import { problem } from '../../src/model/problem.js'
import { DryRun } from '../../src/operate/change/dry-run.js'
import { planListedSteps } from '../../src/operate/change/listed-steps.js'
import { recorder } from './support/terminal.js'

const getExitStatus = (line: string, operations: object): Promise<number> =>
  runCli([...line.split(' '), '-o', 'json'], {
    out: recorder(),
    err: recorder(),
    env: { QUORATE_FILE: 'f.yaml' },
    cwd: '/',
    signal: new AbortController().signal,
    nowMs: () => 0,
    load: { operations: async () => operations },
  })

const endWithPlan =
  (refusals = []) =>
  () =>
    Promise.reject(new DryRun({ ...planListedSteps('demo', '', []), refusals }))

it.each([
  ['True', 0],
  ['False', 4],
  ['Unknown', 4],
])('upgrade --only with a check that is %s exits with %i', async (verdict, status) => {
  const update = async () => ({ checks: [{ verdict }] })
  expect(await getExitStatus('upgrade --only etcd', { update })).toBe(status)
})

it.each([
  ['edit-in-the-way', 1],
  ['etcd-quota-too-small', 1],
  ['cluster-unhealthy', 1],
])('a dry run that is refused with %s exits with %i', async (name, status) => {
  expect(await getExitStatus('up --dry-run', { up: endWithPlan([problem(name)]) })).toBe(status)
})

it.each([
  [undefined, 0],
  ['its data differs', 1],
])('a dry run of disarming an alarm with the cause %s exits with %i', async (cause, status) => {
  const operations = { etcdDisarm: endWithPlan(), etcdAlarms: async () => [{ cause }] }
  expect(await getExitStatus('etcd alarms --disarm --dry-run', operations)).toBe(status)
})
