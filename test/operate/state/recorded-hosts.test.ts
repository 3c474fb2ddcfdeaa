import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, it, vi } from 'vitest'
import { stringify } from 'yaml'
import { loadLocated } from '../../../src/config/load.js'
import { toYaml } from '../../../src/config/to-yaml.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import { findPreviousHosts } from '../../../src/operate/change/previous-hosts.js'
import { writeApplied, writeIntended } from '../../../src/operate/state/applied.js'
import { findRecordedHost } from '../../../src/operate/state/recorded-hosts.js'
import { getStateDir } from '../../../src/operate/state/state.js'

beforeEach(() => {
  const root = mkdtempSync(join(tmpdir(), 'quorate-hosts-'))
  vi.stubEnv('QUORATE_STATE', root)
  return () => {
    vi.unstubAllEnvs()
    rmSync(root, { recursive: true })
  }
})

const renderClusterFile = (worker) =>
  stringify({
    apiVersion: 'quorate.dev/v1alpha1',
    kind: 'Cluster',
    metadata: { name: 'demo' },
    spec: {
      endpoint: { name: 'api.corp.example' },
      ssh: { user: 'admin' },
      machines: [
        { name: 'cp-1', address: '10.99.0.21', roles: ['control-plane', 'etcd'] },
        { name: 'w-1', roles: ['worker'], ...worker },
      ],
    },
  })

const fileWithHostName = renderClusterFile({ address: 'w-1.corp.example' })
const dnsDown = () => Promise.reject(new Error('no name server answers'))

const load = (addresses?: string[], text = fileWithHostName) =>
  loadLocated(
    text,
    'demo.yaml',
    findRecordedHost('hosts', addresses ? async () => addresses : dnsDown),
  )

const listErrors = ({ problems }) =>
  problems.flatMap((problem) =>
    problem.severity === 'error' ? [`${problem.at.line} ${getProblemTexts(problem).message}`] : [],
  )

const toChangeRecord = (cluster) => ({
  v: 1,
  generation: 1,
  at: '',
  by: '',
  certificates: '',
  cluster,
})

const record = async (writeRecord, providerName, cluster) => {
  mkdirSync(getStateDir('demo', providerName).dir, { recursive: true })
  await writeRecord(getStateDir('demo', providerName), toChangeRecord(cluster))
}

it('takes the address of a new host from DNS, and writes its name again', async () => {
  const { cluster } = await load(['10.99.0.31'])
  expect(cluster.machines[1]).toMatchObject({ address: '10.99.0.31', hostName: 'w-1.corp.example' })
  expect(toYaml(cluster)).toContain('address: w-1.corp.example')
})

it.each([writeApplied, writeIntended])(
  'keeps the recorded address when DNS changes or fails (%#)',
  async (writeRecord) => {
    const { cluster } = await load(['10.99.0.31'])
    await record(writeRecord, 'hosts', cluster)

    expect((await load(['10.99.0.77'])).cluster).toEqual(cluster)
    expect((await load()).cluster).toEqual(cluster)
  },
)

it('does not take the address of a host from a lab', async () => {
  await record(writeApplied, 'lab', (await load(['10.99.0.31'])).cluster)
  expect((await load(['10.99.0.77'])).cluster.machines[1].address).toBe('10.99.0.77')
})

it('refuses a name without exactly one usable address, at its line', async () => {
  expect(listErrors(await load())).toEqual([
    expect.stringMatching(/^19 .*w-1.corp.example: no name server answers/),
  ])
  expect(listErrors(await load(['10.99.0.31', '10.99.0.32']))).toEqual([
    expect.stringContaining('10.99.0.31 and 10.99.0.32'),
  ])
  expect(listErrors(await load(['127.0.1.1']))).toEqual([expect.stringContaining('loopback')])
})

it('does not resolve a mistyped address', async () => {
  expect(
    listErrors(await load(['10.99.0.31'], renderClusterFile({ address: '10.99.0.3l' }))),
  ).toEqual([expect.stringContaining('not an IPv4 address')])
})

it.each(['-oProxyCommand=x', 'admin@gate', 'gate:22', 'a b'])(
  'refuses the SSH address %s',
  async (address) => {
    expect(
      listErrors(await load([], renderClusterFile({ address: '10.99.0.31', ssh: { address } }))),
    ).toEqual([expect.stringContaining('ssh.address')])
  },
)

it('reaches a replaced host at its own SSH address', async () => {
  const loadWithAddresses = async (address, sshAddress) =>
    (await load([], renderClusterFile({ address, ssh: { address: sshAddress } }))).cluster

  const previous = findPreviousHosts(
    await loadWithAddresses('10.99.0.32', 'new'),
    toChangeRecord(await loadWithAddresses('10.99.0.31', 'old')),
    undefined,
  )

  expect(previous).toMatchObject([
    { address: '10.99.0.31', ssh: { address: 'old', user: 'admin' } },
  ])
})
