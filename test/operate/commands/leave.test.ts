import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import { leave, planLeave } from '../../../src/operate/index.js'
import { writeApplied, writeIntended } from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { startRun } from '../../../src/run/journal.js'
import { newStateForEachTest, root } from '../support/state-root.js'

newStateForEachTest()

it('keeps the state of a cluster until each host was restored or is gone for good', async () => {
  const text = renderInitialClusterFile({
    name: 'prod',
    controlPlanes: 1,
    workers: 0,
    balancers: 0,
    zones: 1,
  })
  const file = join(root, 'prod.yaml')
  writeFileSync(file, text.replace('  machines:\n', '  ssh: {}\n  machines:\n'))

  // No host responds.
  writeFileSync(join(root, 'ssh'), '#!/bin/sh\necho No route to host >&2; exit 255\n', {
    mode: 0o755,
  })
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`)

  const { dir } = getStateDir('prod', 'hosts')
  mkdirSync(dir, { recursive: true })

  const options = { ...startRun(), signal: new AbortController().signal, confirm: 'prod' }
  await expect(leave(file, options)).rejects.toMatchObject({
    errors: [{}, { problem: { code: 'Q4225', data: { gone: 'cp-1' } } }],
  })
  expect(existsSync(dir)).toBe(true)

  await expect(leave(file, { ...options, gone: ['cp-9'] })).rejects.toMatchObject({
    problem: { code: 'Q4030' },
  })

  expect(await leave(file, { ...options, gone: ['cp-1'] })).toMatchObject({ removed: [] })
  expect(existsSync(dir)).toBe(false)
})

it('also leaves hosts that only an unfinished change has added, and those that another one replaces', async () => {
  const text = renderInitialClusterFile({
    name: 'prod',
    controlPlanes: 1,
    workers: 2,
    balancers: 0,
    zones: 1,
  })
  const { cluster } = loadCluster(text, 'prod.yaml')
  if (!cluster) throw new Error('the file does not load')

  writeFileSync(join(root, 'ssh'), '#!/bin/sh\nexit 255\n', { mode: 0o755 })
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`)

  const state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })

  const change = { v: 1, at: '', by: '', certificates: '' } as const
  await writeApplied(state, {
    ...change,
    generation: 1,
    cluster: { ...cluster, machines: cluster.machines.slice(0, -1) },
  })

  await writeIntended(state, { ...change, generation: 2, cluster })

  const listHosts = async (clusterRef: string): Promise<string[]> =>
    (
      await planLeave(clusterRef, { ...startRun(), signal: new AbortController().signal })
    ).hosts.map((host) => host.machine)

  const names = cluster.machines.map((machine) => machine.name)
  expect(await listHosts('prod')).toEqual(names)

  const workerAddress = cluster.machines.find((machine) => machine.name === 'w-1')?.address ?? ''
  const file = join(root, 'prod.yaml')
  writeFileSync(file, text.replace(`${workerAddress},`, '10.99.0.91,'))
  expect(await listHosts(file)).toEqual([...names, `w-1@${workerAddress}`])
})

it('shows in the plan which hosts restart Docker containers, and which volumes stay', async () => {
  const file = join(root, 'prod.yaml')
  const text = renderInitialClusterFile({
    name: 'prod',
    controlPlanes: 1,
    workers: 0,
    balancers: 0,
    zones: 1,
  })
  writeFileSync(file, text.replace('  machines:\n', '  ssh: {}\n  machines:\n'))

  const response =
    'case "$(cat)" in *containers_to_restart*) echo 2 ;; *pvc-*) echo /opt/a ;; *) echo authority own ;; esac'
  writeFileSync(join(root, 'ssh'), `#!/bin/sh\n${response}\n`, { mode: 0o755 })
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`)

  const { hosts } = await planLeave(file, { ...startRun(), signal: new AbortController().signal })
  expect(hosts).toMatchObject([
    { machine: 'cp-1', status: 'member', restarts: 2, volumes: ['/opt/a'] },
  ])
})
