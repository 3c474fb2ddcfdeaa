import { expect, it } from 'vitest'
import { identityPath } from '../../src/render/identity.js'
import type { StepContext } from '../../src/steps/context.js'
import { reachMachine } from '../../src/steps/machines.js'

const gib = 1024 ** 3

/**
 * What happens if a machine responds only when the step runs: the code of the problem, or `done`.
 */
const reach = async (
  files: Record<string, string>,
  { free = 50, uninspected = false, clockSkewMs = 0, isLab = true } = {},
): Promise<string> => {
  const ctx = {
    fleet: { isLab, machine: () => ({ exec: async () => {} }) },
    invalidateCache: () => {},
    facts: async () => ({
      machine: 'w-1',
      reachable: true,
      files,
      diskFreeBytes: free * gib,
      clockSkewMs,
    }),
    identities: ['ours'],
    uninspected: new Set(uninspected ? ['w-1'] : []),
  } as unknown as StepContext

  const [observedResult, runResult] = await Promise.all([
    reachMachine
      .observe(ctx, 'w-1')
      .then((status) => (status.state === 'blocked' ? status.problem.code : status.state)),
    reachMachine.run(ctx, 'w-1').then(
      () => 'done',
      (error) => error.problem.code as string,
    ),
  ])

  expect(runResult).toBe(observedResult)

  return observedResult
}

it('changes only machines of this cluster, and new ones that were inspected', async () => {
  expect(await reach({})).toBe('done')
  expect(await reach({ [identityPath]: 'ours' }, { uninspected: true })).toBe('done')
  expect(await reach({}, { uninspected: true })).toBe('Q4066')
  expect(await reach({ [identityPath]: 'theirs' })).toBe('Q4048')
})

it('requires disk space for the installation only on new machines of a lab, because hosts were inspected', async () => {
  expect(await reach({}, { free: 3 })).toBe('Q4011')
  // Their images can be on another disk than /var/lib.
  expect(await reach({}, { free: 3, isLab: false })).toBe('done')
  expect(await reach({ [identityPath]: 'ours' }, { free: 3 })).toBe('done')
})

it('changes no machine where the certificates of this computer would not be valid yet, or not for long', async () => {
  const files = { [identityPath]: 'ours' }
  expect(await reach(files, { clockSkewMs: -3_600_000 })).toBe('Q4068')
  expect(await reach(files, { clockSkewMs: -60_000 })).toBe('done')
  expect(await reach(files, { clockSkewMs: 3_600_000 })).toBe('done')
  expect(await reach(files, { clockSkewMs: 400 * 86_400_000 })).toBe('Q4068')
})
