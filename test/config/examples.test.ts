import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, describe, expect, it } from 'vitest'
import { predictOutages } from '../../src/config/budget.js'
import { defaultCluster } from '../../src/config/init.js'
import { loadClusterFile } from '../../src/config/load.js'
import { survivesLoss } from '../../src/config/survives.js'
import { type Cluster, getTopology } from '../../src/model/cluster.js'

const examples = fileURLToPath(new URL('../../examples/', import.meta.url))
const names = readdirSync(examples).filter((name) => name.endsWith('.yaml'))
const directory = mkdtempSync(join(tmpdir(), 'quorate-examples-'))
afterAll(() => rmSync(directory, { recursive: true }))

/** Loads an example in a temporary directory, with the files that its user has to provide. */
const load = async (name: string): Promise<{ cluster: Cluster; warnings: string[] }> => {
  cpSync(join(examples, name), join(directory, name))
  for (const file of ['etcd-ca.crt', 'etcd-client.crt']) {
    writeFileSync(join(directory, file), '-----BEGIN CERTIFICATE-----\n')
  }
  writeFileSync(join(directory, 'etcd-client.key'), '-----BEGIN PRIVATE KEY-----\n')

  const { cluster, problems } = await loadClusterFile(join(directory, name))
  if (!cluster) throw new Error(JSON.stringify(problems, null, 2))

  return { cluster, warnings: problems.map((problem) => problem.code) }
}

/**
 * Name of the file, topology, balancer, warnings, survives the loss of any machine, survives the
 * loss of any zone.
 */
const table: [string, string, string, string, boolean, boolean][] = [
  ['calico', 'stacked', 'haproxy-keepalived', '', true, true],
  ['cilium', 'stacked', 'haproxy-keepalived', '', true, true],
  ['cloud', 'stacked', 'external', '', true, true],
  ['dual-stack', 'stacked', 'haproxy-keepalived', '', true, true],
  ['external-balancer', 'stacked', 'external', '', true, true],
  ['five-control-planes', 'stacked', 'haproxy-keepalived', '', true, true],
  ['flannel', 'stacked', 'haproxy-keepalived', '', true, true],
  ['metallb', 'stacked', 'haproxy-keepalived', '', true, true],
  ['nginx', 'stacked', 'nginx-keepalived', '', true, true],
  ['node-local', 'stacked', 'node-local', 'Q1206', false, false],
  ['pacemaker', 'stacked', 'haproxy-pacemaker', '', true, true],
  ['production', 'stacked', 'haproxy-keepalived', '', true, true],
  ['separate-etcd', 'external-etcd', 'haproxy-keepalived', '', true, true],
  ['single', 'stacked', 'haproxy-keepalived', 'Q1305', false, false],
  ['stacked', 'stacked', 'haproxy-keepalived', '', true, true],
  ['three-machines', 'stacked', 'haproxy-keepalived', '', true, true],
  ['your-own-etcd', 'user-etcd', 'haproxy-keepalived', '', true, true],
]

describe('examples', () => {
  it('are those in this table', () => {
    expect(names).toEqual(table.map(([name]) => `${name}.yaml`))
  })

  it.each(table)(
    '%s is %s behind %s',
    async (name, topology, balancer, warningCodes, survivesMachine, survivesZone) => {
      const { cluster, warnings } = await load(`${name}.yaml`)
      expect(cluster.name).toBe(name)
      expect([getTopology(cluster), cluster.balancer, warnings.sort().join(' ')]).toEqual([
        topology,
        balancer,
        warningCodes,
      ])
      expect(survivesLoss(cluster, 'machine').survives).toBe(survivesMachine)
      expect(survivesLoss(cluster, 'zone').survives).toBe(survivesZone)
      expect(predictOutages(cluster).length).toBeGreaterThan(5)
    },
  )

  it.each(names)('%s describes itself and how to start it', (name) => {
    const text = readFileSync(join(examples, name), 'utf8')
    expect(text.split('\n')[0]).toBe(
      '# yaml-language-server: $schema=../schema/cluster-v1alpha1.json',
    )
    expect(text).toMatch(new RegExp(`# {3}quorate (up|apply) examples/${name}\n`))
  })

  it('stacked is the built-in cluster with another name', async () => {
    const { cluster } = await load('stacked.yaml')
    expect({ ...cluster, name: 'demo', virtualRouterId: 0 }).toEqual({
      ...defaultCluster(),
      virtualRouterId: 0,
    })
  })

  it('your-own-etcd reports the missing file', async () => {
    const { problems } = await loadClusterFile(join(examples, 'your-own-etcd.yaml'))
    expect(problems.map((problem) => `${problem.code} ${problem.at?.path}`)).toEqual(
      ['caFile', 'certFile', 'keyFile'].map((file) => `Q1802 spec.etcd.external.${file}`),
    )
  })
})
