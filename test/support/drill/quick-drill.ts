import { expect } from 'vitest'

const maxDrills = 3

/**
 * Requires that every fault of a quick drill passes. The load client shares its CPUs with the hosts,
 * and a fault during which it stalls is not evaluated. As the report advises, such a fault is
 * repeated. One that fails never is.
 */
export const passQuickDrill = async ({ run }, file, name) => {
  let selection = ['--quick']

  for (let attempt = 1; ; attempt++) {
    const { exit, out, err } = await run('drill', file, ...selection, '--yes', name, '-o', 'json')
    if (exit === 0) return

    expect(exit, err).toBe(4)
    expect(attempt, err).toBeLessThan(maxDrills)

    const remaining = JSON.parse(out).faults.filter(({ verdict }) => verdict !== 'pass')
    expect([...new Set(remaining.map(({ verdict }) => verdict))], err).toEqual(['not-evaluated'])
    selection = ['--only', remaining.map(({ id }) => id).join()]
  }
}
