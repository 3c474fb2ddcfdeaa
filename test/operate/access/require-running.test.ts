import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { defaultCluster } from '../../../src/config/init.js'
import { createTarget } from '../../../src/operate/access/cluster-target.js'
import { requireRunning } from '../../../src/operate/access/require-running.js'
import { catchProblemError } from '../../machine/support/contract.js'
import { newStateForEachTest, root } from '../support/state-root.js'

describe('a command for a lab that does not run', () => {
  newStateForEachTest()
  const cluster = { ...defaultCluster(), name: 't-nowhere' }
  const captureProblem = async () =>
    (await catchProblemError(requireRunning(createTarget(cluster, 'lab'), 'ssh --file NAME cp-1')))
      .problem

  const recordCluster = (dir: string): void => {
    mkdirSync(join(root, dir), { recursive: true })
    writeFileSync(join(root, dir, 'cluster.json'), '')
  }

  it('lists the clusters that run, with the next command', async () => {
    recordCluster('clusters/prod')
    // A lab that stopped when the computer was shut down.
    recordCluster('labs/t-ended/cluster')

    expect(await captureProblem()).toMatchObject({
      code: 'Q3512',
      data: { running: 'prod', command: 'ssh --file prod cp-1' },
    })
  })

  it('reports that the lab does not run if there is no other cluster', async () => {
    expect(await captureProblem()).toMatchObject({ code: 'Q3505', data: { cluster: 't-nowhere' } })
  })

  it('accepts existing hosts', async () => {
    await requireRunning(createTarget(cluster, 'hosts'), 'ssh --file NAME cp-1')
  })
})
