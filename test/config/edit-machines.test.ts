import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { addMachines, moveMachine, removeMachines } from '../../src/config/edit-machines.js'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'

const text = `spec:
  machines:
    # Both in one rack.
    - { name: w-1, address: 10.0.0.1, roles: [worker] } # slow
    - name: w-2   # has a disk - for data
      address: 10.0.0.2
      roles: [worker]   # only

    # Alone.
    - { name: w-3, address: 10.0.0.3, roles: [worker] }
  # The end.
  dns: { replicas: 2 }
`

const newMachine = { name: 'w-4', address: '10.0.0.4', zone: 'a', roles: ['worker' as const] }

describe('editing the machines in a cluster file', () => {
  it('adds a line after the last machine and changes nothing else', () => {
    const line = '    - { name: w-4, address: 10.0.0.4, zone: a, roles: [worker] }\n'
    expect(addMachines(text, [newMachine])).toBe(
      text.replace('  # The end.\n', `${line}  # The end.\n`),
    )
    expect(
      addMachines(text.slice(0, text.indexOf('\n  # The end.')), [newMachine]).endsWith(
        `w-3, address: 10.0.0.3, roles: [worker] }\n${line}`,
      ),
    ).toBe(true)
  })

  it('removes machines in any format, and keeps the comments above them', () => {
    const block = text.slice(text.indexOf('    - name: w-2'), text.indexOf('\n    # Alone.'))
    expect(removeMachines(text, ['w-2'])).toBe(text.replace(block, ''))
    expect(removeMachines(text, ['w-1', 'w-3'])).toBe(
      text.replace(/ {4}- \{ name: w-[13].*\n/g, ''),
    )
  })

  it('changes only the address', () => {
    expect(moveMachine(text, 'w-2', '10.0.0.9')).toBe(text.replace('10.0.0.2', '10.0.0.9'))
  })

  it('supports a list on one line', () => {
    const flow =
      'spec: { machines: [{ name: a, address: 1.1.1.1, roles: [worker] }, { name: b, address: 2.2.2.2, roles: [worker] }] }'
    expect(removeMachines(flow, ['b'])).toBe(
      'spec: { machines: [{ name: a, address: 1.1.1.1, roles: [worker] }] }',
    )
    expect(removeMachines(flow, ['a'])).toBe(
      'spec: { machines: [{ name: b, address: 2.2.2.2, roles: [worker] }] }',
    )
    expect(addMachines(flow, [newMachine])).toContain('2.2.2.2, roles: [worker] }, { name: w-4,')
  })

  const directory = join(import.meta.dirname, '../../examples')
  // The certificate files in `your-own-etcd.yaml` do not exist here.
  const examples = readdirSync(directory).filter(
    (name) => name.endsWith('.yaml') && name !== 'your-own-etcd.yaml',
  )

  it.each(['init', ...examples])('adds a machine to %s and removes it again', (name) => {
    const file = join(directory, name)
    const before =
      name === 'init'
        ? renderInitialClusterFile({ name, controlPlanes: 3, workers: 2, balancers: 2, zones: 3 })
        : readFileSync(file, 'utf8')

    const after = addMachines(before, [
      {
        name: 'added',
        address: '10.99.0.77',
        ...(name === 'dual-stack.yaml' ? { ipv6Address: 'fd00::77' } : {}),
        roles: ['worker'],
      },
    ])

    expect(loadCluster(after, file).cluster?.machines.at(-1)).toMatchObject({
      name: 'added',
      address: '10.99.0.77',
      roles: ['worker'],
    })
    expect(removeMachines(after, ['added'])).toBe(before)
  })
})
