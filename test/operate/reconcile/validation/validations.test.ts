import { expect, it } from 'vitest'
import {
  allValidations,
  runValidations,
} from '../../../../src/operate/reconcile/validation/validations.js'
import { stacked } from '../../../render/support/clusters.js'

it('runs only the validations that a command selects', async () => {
  const running = stacked()
  const cluster = stacked({
    registries: { 'registry.example': { username: 'a', password: { file: '/absent/password' } } },
  })
  const context = {
    target: { cluster, fleet: { isLab: false } },
    baseline: { files: [{ ...running, registries: cluster.registries }] },
  }
  const lostMachines = ['cp-1']

  expect(allValidations).toContain('pullPasswords')
  expect(
    await runValidations(['hostedFiles', 'pullPasswords'], context, lostMachines),
  ).toMatchObject([{ data: { source: '/absent/password' } }])
  expect(await runValidations(['pullPasswords'], context)).toEqual([])
  expect(await runValidations(['hostedFiles'], context, lostMachines)).toEqual([])
})
