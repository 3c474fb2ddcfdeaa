import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { guestFile } from '../../../src/package.js'

/** Shell functions that replay what Pacemaker's tools printed on real members. */
const replayStubs = `replay() { printf '%s\\n' "$FACTS" | sed -n "s/^$1 //p"; echo "$FACTS" | grep -qx "asked $1 0"; }
crm_node() { replay controller; }
crm_mon() { replay status; }
`

it.each([
  ['healthy', 'cp-1', true],
  ['one-stopped', 'cp-1', true],
  ['restricted', 'cp-1', true],
  ['restricted', 'cp-2', false],
  ['restricted', 'cp-3', false],
  ['maintenance', 'cp-1', false],
  ['no-proxy', 'cp-2', false],
  ['frozen-based', 'cp-2', false],
  ['stopped', 'cp-3', false],
  ['minority', 'm-3', false],
])('the metric of a balancer with Pacemaker: %s on %s is ready: %s', (state, MACHINE, ready) => {
  const FACTS = readFileSync(
    new URL(`../../fixtures/pacemaker-facts/${state}.txt`, import.meta.url),
    'utf8',
  )

  const { status } = spawnSync(
    'sh',
    ['-c', replayStubs + guestFile('virtual-ip/pacemaker/ready.sh')],
    {
      env: { PATH: process.env.PATH, FACTS, MACHINE },
    },
  )

  expect(status).toBe(ready ? 0 : 1)
})
