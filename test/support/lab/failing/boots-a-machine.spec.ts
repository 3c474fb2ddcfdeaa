// left-behind.test.ts runs this with a separate vitest. It boots a machine, then fails or is
// killed, depending on HOW.
import { readFileSync, writeFileSync } from 'node:fs'
import { afterAll, expect, it } from 'vitest'
import { openLab } from '../../../../src/lab/lab.js'
import { labImage, labState, machinesOnly } from '../lab-state.js'
import { findLabLeftovers } from '../traces.js'

const { HOW = '', NAME = '', FOUND = '' } = process.env
const cluster = machinesOnly(NAME, 1, '10.97.12.0/24')
const { root, clean } = labState(cluster.name)
afterAll(clean)

it('boots a machine and does not remove it', async () => {
  const lab = openLab(cluster, root)
  await lab.prepare()
  await lab.boot('m-1', await labImage())
  writeFileSync(FOUND, JSON.stringify({ root, traces: findLabLeftovers(cluster.name, root) }))
  if (HOW === 'orphaned') {
    process.kill(JSON.parse(readFileSync(`${root}/janitor.json`, 'utf8')).pid, 'SIGKILL')
  }
  if (HOW === 'killed' || HOW === 'orphaned') process.kill(process.pid, 'SIGKILL')

  expect(HOW).toBe('passes')
}, 120_000)
