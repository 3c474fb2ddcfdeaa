import { expect, it } from 'vitest'
import { requireControls, requireRow } from '../../bench/support/drills.js'
import { sampleReport } from './report/support/sample.js'

const { faults } = sampleReport()
const run = faults.find((fault) => fault.control === undefined && fault.verdict === 'pass')

it('a benchmark fails unless both controls of its drill passed', () => {
  const disturbed = {
    verdict: 'fail',
    reasons: [{ kind: 'control-disturbed', says: 'requests failed' }],
  }

  expect(() => requireControls(faults)).not.toThrow()
  expect(() => requireControls(faults.filter((fault) => fault.control !== 'must-fail'))).toThrow(
    'ended before its last control',
  )
  expect(() =>
    requireControls(faults.map((fault) => (fault.control ? { ...fault, ...disturbed } : fault))),
  ).toThrow('requests failed')
})

it('a benchmark fails unless every run of a fault measured something', () => {
  expect(requireRow(run.id, [run, run], 2).n).toBe(2)
  expect(() => requireRow(run.id, [], 1)).toThrow(
    `could not measure ${run.id}: 0 of 1 runs are valid`,
  )

  for (const flaw of [
    { effectProof: { proven: false } },
    { reasons: [{ kind: 'too-few-samples' }] },
    { measured: [] },
  ]) {
    expect(() => requireRow(run.id, [run, { ...run, ...flaw }], 2)).toThrow('1 of 2 runs are valid')
  }
})
