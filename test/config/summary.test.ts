import { expect, it } from 'vitest'
import { machine, machines, runConfigValidate } from './support/run-validate.js'

const zoned = ['a', 'a', 'b'].map((zone, i) =>
  machine(i, `zone: ${zone}, roles: [control-plane, etcd, balancer]`),
)

it.each([
  `dns: { replicas: 3 }\nmachines: [${machine(1)}]`,
  `machines: [${zoned}]`,
  `machines: [${[machine(1), machine(2, 'roles: [etcd]'), machine(3, 'roles: [etcd]')]}]`,
])('no plural follows the number 1 in the result for %s', async (spec) => {
  const { status, text } = await runConfigValidate(spec)
  expect(status).toBe(0)
  expect(text).not.toMatch(/\b1 (of \d+ (\w+ )?are|machines|members|nodes|are|remain|run)\b/)
})

it('names both locations of a partly stacked etcd', async () => {
  const { text } = await runConfigValidate(
    `etcd: { allowEvenMembers: true }\n${machines(machine(4, 'roles: [etcd]'))}`,
  )
  expect(text).toContain('valid: 4 machines, etcd on control planes and separate machines')
})
