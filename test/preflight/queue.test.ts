import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { nodes } from '../../src/model/cluster.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { inspectQueues } from '../../src/preflight/queue.js'
import { stacked } from '../render/support/clusters.js'

describe('nftables queue support', () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-queue-'))
  afterAll(() => rmSync(dir, { recursive: true }))

  const cluster = { ...stacked(), addons: { networkPolicies: true } }
  const [firstNode] = nodes(cluster).map(({ name }) => name)

  // The kernel of the first node rejects a rule with a queue.
  writeFileSync(
    join(dir, 'nft'),
    `#!/bin/sh\ncase "$MACHINE $*" in '${firstNode} '*queue*) exit 1 ;; esac\n`,
    { mode: 0o755 },
  )

  const sh = (name) => (script) =>
    runProcess(['env', `MACHINE=${name}`, `PATH=${dir}:${process.env.PATH}`, 'sh', '-c', script])

  const fleet = { isLab: false, machine: (name) => ({ sh: sh(name) }) }

  it('is required of each node', async () => {
    expect(await inspectQueues({ cluster, fleet }, [])).toMatchObject([
      { code: problemCodes['kernel-without-queue'], machine: firstNode },
    ])
  })

  it('is not required of a node that is skipped, or without the add-on', async () => {
    expect(await inspectQueues({ cluster, fleet }, [firstNode])).toEqual([])
    expect(await inspectQueues({ cluster: stacked(), fleet }, [])).toEqual([])
  })
})
