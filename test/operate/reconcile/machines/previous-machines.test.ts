import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { stringify } from 'yaml'
import { renderInitialClusterFile } from '../../../../src/config/init.js'
import { loadCluster } from '../../../../src/config/load.js'
import { createTarget } from '../../../../src/operate/access/cluster-target.js'
import {
  apply,
  applyMachineChange,
  prepareAdd,
  prepareMove,
  prepareRemove,
  prepareReplace,
  upgrade,
} from '../../../../src/operate/index.js'
import { findPreviousMachines } from '../../../../src/operate/reconcile/machines/previous-machines.js'
import { writeApplied, writeIntended } from '../../../../src/operate/state/applied.js'
import { getStateDir } from '../../../../src/operate/state/state.js'
import {
  captureProblems,
  changeOptions,
  fakeHosts,
  withoutFacts,
} from '../../support/fake-hosts.js'
import { newStateForEachTest, root } from '../../support/state-root.js'

newStateForEachTest()

it('no command removes hosts because they are missing from the file', async () => {
  const initialText = renderInitialClusterFile({
    name: 'prod',
    controlPlanes: 3,
    workers: 3,
    balancers: 2,
    zones: 3,
  })
  const text = initialText.replace(/kubernetesVersion: \S+/, 'kubernetesVersion: v1.36.3')
  const { cluster } = loadCluster(text, 'prod.yaml')
  if (!cluster) throw new Error('the file does not load')

  const state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })
  await writeApplied(state, { v: 1, generation: 1, at: '', by: '', certificates: '', cluster })
  writeFileSync(state.served, '')

  const hosts = fakeHosts(withoutFacts)
  const file = join(root, 'prod.yaml')
  writeFileSync(file, text.replace(/^.*\bw-[23]\b.*\n/gm, ''))

  const options = changeOptions()
  const editedText = readFileSync(file, 'utf8')
  const commands = {
    apply: () => apply(file, options),
    'machine add': async () =>
      applyMachineChange(
        await prepareAdd(file, { machines: [{ name: 'w-9', address: '10.99.0.99' }] }),
        options,
      ),
    'machine replace': async () => applyMachineChange(await prepareReplace(file, 'w-1'), options),
    'machine replace --address': async () =>
      applyMachineChange(await prepareMove(file, 'w-1', '10.99.0.99'), options),
    upgrade: () => upgrade(file, options),
  }

  const captureMissingNames = async (command: Promise<unknown>) =>
    (await captureProblems(command)).find(({ code }) => code === 'Q4084')?.data.names

  for (const [commandName, command] of Object.entries(commands)) {
    expect(await captureMissingNames(command()), commandName).toMatch(/^w-2 \(.*\), w-3 \(.*\)$/)
  }
  expect(
    await captureMissingNames(applyMachineChange(await prepareRemove(file, ['w-2']), options)),
  ).toMatch(/^w-3 \(.*\)$/)
  expect(hosts.others().filter((request) => /^(write|upload) /.test(request))).toEqual([])
  expect(readFileSync(file, 'utf8')).toBe(editedText)
})

it('a machine that only an unfinished change has added can be removed by its name', async () => {
  const text = renderInitialClusterFile({
    name: 'prod',
    controlPlanes: 3,
    workers: 2,
    balancers: 2,
    zones: 3,
  })
  const { cluster } = loadCluster(text, 'prod.yaml')
  if (!cluster) throw new Error('the file does not load')

  const state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })

  const change = { v: 1, at: '', by: '', certificates: '', cluster } as const
  await writeApplied(state, { ...change, generation: 1 })
  await writeIntended(state, {
    ...change,
    generation: 3,
    earlier: [{ name: 'w-9', address: '10.99.0.99', roles: ['worker'] }],
  })

  writeFileSync(state.served, '')
  const file = join(root, 'prod.yaml')
  writeFileSync(file, text)

  expect((await prepareRemove(file, ['w-9'])).target.cluster.machines).toEqual(cluster.machines)
  await expect(prepareRemove(file, ['w-8'])).rejects.toMatchObject({ problem: { code: 'Q4030' } })
})

it('a removed machine whose address refuses the login counts as gone only if the operator says so', async () => {
  const { cluster } = loadCluster(
    renderInitialClusterFile({
      name: 'prod',
      controlPlanes: 1,
      workers: 2,
      balancers: 0,
      zones: 1,
    }),
    'prod.yaml',
  )
  if (!cluster) throw new Error('the file does not load')

  const state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })
  await writeApplied(state, { v: 1, generation: 1, at: '', by: '', certificates: '', cluster })

  writeFileSync(
    join(root, 'ssh'),
    '#!/bin/sh\necho "root@10.99.0.32: Permission denied (publickey)." >&2; exit 255\n',
    { mode: 0o755 },
  )

  vi.stubEnv('PATH', `${root}:${process.env.PATH}`)
  const target = createTarget(
    { ...cluster, machines: cluster.machines.filter((machine) => machine.name !== 'w-2') },
    'hosts',
  )

  const responds = async (gone: readonly string[]) =>
    (await findPreviousMachines(target, gone))?.responds('w-2')

  await expect(responds([])).rejects.toMatchObject({
    problem: { code: 'Q4088', data: { name: 'w-2' } },
  })
  await expect(responds(['w-1'])).rejects.toMatchObject({ problem: { code: 'Q4088' } })
  expect(await responds(['w-2'])).toBe(false)
})

it('with dual stack, a new host does not inherit the IPv6 address of the previous one', async () => {
  const machines = [
    {
      name: 'cp-1',
      address: '10.99.0.21',
      ipv6Address: 'fd00::21',
      roles: ['control-plane', 'etcd', 'balancer', 'worker'],
    },
  ]

  const spec = {
    endpoint: { address: '10.99.0.10' },
    network: { ipv6: {} },
    ssh: { user: 'root' },
    machines,
  }

  const file = join(root, 'prod.yaml')
  writeFileSync(
    file,
    stringify({
      apiVersion: 'quorate.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name: 'prod' },
      spec,
    }),
  )

  mkdirSync(getStateDir('prod', 'hosts').dir, { recursive: true })

  const [refusal] = await captureProblems(prepareMove(file, 'cp-1', '10.99.0.22'))
  expect(refusal?.data.remedy).toBe('write --address 10.99.0.22,IPV6')
  await expect(prepareMove(file, 'cp-1', '10.99.0.22,fd00::22')).resolves.toMatchObject({
    verb: 'machine replace',
  })
})
