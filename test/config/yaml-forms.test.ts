import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { inputLimits } from '../../src/base/input-limits.js'
import { withKubernetesVersion } from '../../src/config/edit-version.js'
import { loadCluster, loadClusterFile } from '../../src/config/load.js'
import { getTiming } from '../../src/config/timing.js'
import { getProblemTexts } from '../../src/model/codes.js'
import { machineFiles } from '../../src/render/machine-files.js'

const directory = mkdtempSync(join(tmpdir(), 'quorate-forms-'))
afterAll(() => rmSync(directory, { recursive: true }))

const roles = '[balancer, control-plane, etcd, worker]'
const plain = `apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: { name: shop }
spec:
  endpoint: { address: 10.0.0.10 }
  ssh: { user: root }
  machines:
    - { name: m-1, address: 10.0.0.21, zone: a, roles: ${roles} }
    - { name: m-2, address: 10.0.0.22, zone: b, roles: ${roles} }
    - { name: m-3, address: 10.0.0.23, zone: c, roles: ${roles} }
`

const load = (text: string) => loadCluster(text, 'cluster.yaml')

const listMessages = ({ problems }): string[] =>
  problems.map((problem) => `${problem.at?.line ?? 0}: ${getProblemTexts(problem).message}`)

const withWorkers = (count: number, workerRoles: string): string => {
  const toRow = (_, i) =>
    `    - { name: w-${i}, address: 10.0.0.${100 + i}, zone: ${'abc'[i % 3]}, roles: ${i === 0 ? '&w [worker]' : workerRoles} }\n`

  return plain + Array.from({ length: count }, toRow).join('')
}

describe('a cluster file means the same', () => {
  it.each([
    [
      'a merge key',
      plain.replace('{ name: m-1', '&m { name: m-1').replace(`b, roles: ${roles}`, 'b, <<: *m'),
    ],
    ['dashes at its end', `${plain}---\n`],
    ['dashes around it, and a comment', `---\n${plain}---\n# nothing more\n...\n`],
    ['a tag of YAML itself', plain.replace('user: root', 'user: !!str root')],
  ])('with %s', (_, text) => {
    expect(load(text)).toEqual(load(plain))
    expect(load(withKubernetesVersion(text, 'v1.36.8')).cluster.kubernetesVersion).toBe('v1.36.8')
  })

  it('with an anchor that all workers share', () => {
    expect(load(withWorkers(120, '*w')).cluster).toEqual(load(withWorkers(120, '[worker]')).cluster)
    expect(load(withWorkers(120, '*w')).cluster.machines).toHaveLength(123)
  })

  it('if a number that is meant as text comes from an anchor', () => {
    const { cluster } = load(
      plain.replace('zone: a', 'zone: &z 1.10').replace('zone: b', 'zone: *z'),
    )
    expect(cluster.machines.map(({ zone }) => zone)).toEqual(['1.10', '1.10', 'c'])
  })
})

describe('the user for SSH', () => {
  const withUser = (user: string) => load(plain.replace('user: root', `user: ${user}`))

  it.each([
    ['\uff02root\uff02', 'a typographic quote'],
    ['!ENV SSH_USER', 'a YAML tag'],
    // biome-ignore lint/suspicious/noTemplateCurlyInString: a variable of the shell
    ['"${SSH_USER}"', 'a variable'],
    ['$USER', 'a variable'],
    ['"{{ user }}"', 'a variable'],
    ['<user>', 'a variable or a placeholder'],
  ])('cannot be %s', (user, cause) => {
    expect(listMessages(withUser(user))).toEqual([expect.stringContaining(`6: here is ${cause}`)])
  })

  it.each(['ann@corp.example', 'CORP\\ann', 'build-1$', 'jürgen'])('can be %s', (user) => {
    expect(withUser(user).cluster.machines[0].ssh.user).toBe(user)
  })
})

describe('a cluster file is refused with the limit', () => {
  const file = join(directory, 'dump.yaml')
  writeFileSync(file, plain)
  truncateSync(file, inputLimits.clusterFileBytes + 1)

  it.each([file, '/dev/zero'])('if it is as large as %s', async (path) => {
    expect(listMessages(await loadClusterFile(path))).toEqual([
      `0: cannot read ${path}: it is larger than the limit of 4 MiB`,
    ])
  })

  it('if it has too many machines', () => {
    const row = '    - { name: w, address: 10.0.0.9, roles: [worker] }\n'

    expect(listMessages(load(plain + row.repeat(inputLimits.machines)))).toEqual([
      expect.stringContaining(`entries; it must have at most ${inputLimits.machines}`),
    ])
  })

  it('if its anchors multiply', () => {
    const levels = Array.from(
      { length: 9 },
      (_, i) => `a${i + 1}: &a${i + 1} [${`*a${i}, `.repeat(9)}]`,
    )

    expect(listMessages(load(['a0: &a0 x', ...levels].join('\n')))).toEqual([
      expect.stringContaining(`the limit of ${inputLimits.aliases} times`),
    ])
  })
})

it.each(['no', 'n', 'off', 'y', '0640', '1e3'])('kubeadm reads the text %s as text', (word) => {
  const settings = `  etcd: { extraArgs: { log-outputs: "${word}" } }\n`
  const { cluster } = load(plain.replace('shop', `"${word}"`) + settings)

  const files = machineFiles(cluster, cluster.machines[0], getTiming(cluster), { iface: 'eth0' })
  const { content } = files.find(({ path }) => path.endsWith('/kubeadm.yaml'))
  const configuration = content
    .split(/^---\n/m)
    .map((document) => parse(document, { version: '1.1' }))
    .find((document) => document?.kind === 'ClusterConfiguration')

  expect(configuration.clusterName).toBe(word)
  expect(configuration.etcd.local.extraArgs).toContainEqual({ name: 'log-outputs', value: word })
})
