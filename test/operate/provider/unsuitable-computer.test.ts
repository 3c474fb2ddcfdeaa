import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import { problemError } from '../../../src/model/problem.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { createTarget } from '../../../src/operate/access/cluster-target.js'
import { runChange } from '../../../src/operate/change/path.js'
import { createLabProvider } from '../../../src/operate/provider/lab.js'
import { buildApplyCommand } from '../../../src/operate/reconcile/apply.js'

const variables = ['PATH', 'QUORATE_CACHE', 'QUORATE_STATE'] as const
const originalValues = variables.map((name) => process.env[name])
let dir: string

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-unsuitable-'))
  // Without Go, a bundle from modules fails at once.
  Object.assign(process.env, {
    PATH: '/nowhere',
    QUORATE_CACHE: join(dir, 'cache'),
    QUORATE_STATE: join(dir, 'state'),
  })
})

afterEach(() => {
  for (const [i, name] of variables.entries()) {
    if (originalValues[i] === undefined) delete process.env[name]
    else process.env[name] = originalValues[i]
  }

  rmSync(dir, { recursive: true, force: true })
})

it('a computer that cannot run the lab is refused before the bundle is prepared', async () => {
  const text = renderInitialClusterFile({
    name: 't-unsuitable',
    controlPlanes: 1,
    workers: 0,
    balancers: 0,
    zones: 1,
  })

  const { cluster } = loadCluster(text, 'cluster.yaml')
  if (!cluster) throw new Error('the file of this test does not load')

  const target = createTarget(cluster, 'lab')
  const { lab } = target.provider.faultAccess
  if (!lab) throw new Error('no lab')

  const requireHost = () =>
    Promise.reject(problemError('memory-too-small', { needed: 2, available: 1, machines: 1 }))

  const options = {
    emit: () => undefined,
    listen: () => () => undefined,
    signal: new AbortController().signal,
    source: 'modules',
  } as const

  await expect(
    runChange(
      buildApplyCommand('up', {}),
      { ...target, provider: createLabProvider(cluster, { ...lab, requireHost }) },
      options,
    ),
  ).rejects.toMatchObject({
    problem: { code: problemCodes['memory-too-small'] },
  })
  // The state directory has only the journal of the command.
  expect(readdirSync(dir)).toEqual(['state'])
  expect(existsSync(target.state.dir)).toBe(false)
})
