import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { nodes } from '../../src/model/cluster.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { inspectQueues } from '../../src/preflight/queue.js'
import { stacked } from '../render/clusters.js'

describe('the queue of nftables', () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-queue-'))
  afterAll(() => rmSync(dir, { recursive: true }))

  const cluster = { ...stacked(), addons: { networkPolicies: true } }
  const [first] = nodes(cluster).map(({ name }) => name)

  // The kernel of the first node rejects a rule with a queue.
  writeFileSync(
    join(dir, 'nft'),
    `#!/bin/sh\ncase "$MACHINE $*" in '${first} '*queue*) exit 1 ;; esac\n`,
    { mode: 0o755 },
  )

  const sh = (name) => (script) =>
    runProcess(['env', `MACHINE=${name}`, `PATH=${dir}:${process.env.PATH}`, 'sh', '-c', script])

  const fleet = { isLab: false, machine: (name) => ({ sh: sh(name) }) }

  it('is required of each node', async () => {
    expect(await inspectQueues({ cluster, fleet }, [])).toMatchObject([
      { code: problemCodes['kernel-without-queue'], machine: first },
    ])
  })

  it('is not required of a node that is skipped, or without the add-on', async () => {
    expect(await inspectQueues({ cluster, fleet }, [first])).toEqual([])
    expect(await inspectQueues({ cluster: stacked(), fleet }, [])).toEqual([])
  })
})
