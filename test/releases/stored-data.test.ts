import { execFileSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { readBundleArchive } from '../../src/bundle/archive-index.js'
import { findReusableBinaries } from '../../src/bundle/convert-bundle.js'
import { readPins, selectPins } from '../../src/bundle/pins.js'
import { parseStoredBundle } from '../../src/bundle/stored-bundle.js'
import { verifyObjects } from '../../src/bundle/verify.js'
import { loadCluster, loadClusterFile } from '../../src/config/load.js'
import { toYaml } from '../../src/config/to-yaml.js'
import { evaluateRun } from '../../src/drill/evaluate-run.js'
import { parseReport } from '../../src/drill/report/json.js'
import { getTopology, hasEtcdPod } from '../../src/model/cluster.js'
import { verifyBackup } from '../../src/operate/commands/backup.js'
import { readApplied } from '../../src/operate/state/applied.js'
import { migrateState } from '../../src/operate/state/migrations/directory.js'
import { withRecordedLogin } from '../../src/operate/state/recorded-login.js'
import { findRecordedSpecs } from '../../src/operate/state/recorded-specs.js'
import {
  findProviderName,
  getDrillsDir,
  getJournalPath,
  getStateDir,
} from '../../src/operate/state/state.js'
import { findPki } from '../../src/pki/pki.js'
import { takeLock } from '../../src/run/lock.js'
import { newStateForEachTest, root } from '../operate/support/state-root.js'
import { findReleaseBackup, fixture, readFileContents, unpackTo } from './support/fixtures.js'

newStateForEachTest()

const unpack = (release: string, to = root) => {
  mkdirSync(join(to, 'labs/demo'), { recursive: true })
  unpackTo(to, fixture(release, 'state.tar.gz'))
}

describe.each(['713051b', '91f987d'])('the state of %s', (release) => {
  it.each([
    ['prod', 'hosts'],
    ['demo', 'lab'],
  ] as const)('has the record, keys and journal of %s', async (name, provider) => {
    unpack(release)
    const contentsBefore = readFileContents(root)
    expect(findProviderName(name)).toBe(provider)

    const state = getStateDir(name, provider)
    const { cluster } = await loadClusterFile(
      fixture(release, `${name}.yaml`),
      undefined,
      findRecordedSpecs(provider),
    )
    const {
      versionByDefault: _,
      kubernetesVersion: __,
      machines: ___,
      ...fields
    } = cluster ?? expect.unreachable()

    expect((await readApplied(state))?.cluster).toMatchObject({
      ...fields,
      kubernetesVersion: release === '713051b' ? 'v1.36.3' : 'v1.37.3',
    })
    expect((await (await findPki(state.pki))?.adminTls())?.cert).toContain('BEGIN CERTIFICATE')
    expect(readFileSync(getJournalPath(name, provider), 'utf8')).toContain('"type":"step.done"')
    expect(readFileContents(root)).toEqual(contentsBefore)
  })

  it('keeps root and port 22 only if the release had these defaults', async () => {
    unpack(release)
    const { cluster = expect.unreachable() } = await loadClusterFile(fixture(release, 'prod.yaml'))
    const [machine] = withRecordedLogin(cluster, getStateDir('prod', 'hosts')).machines

    expect(machine?.ssh).toEqual(
      release === '713051b' ? { user: 'root', port: 22 } : { user: 'admin' },
    )
  })
})

describe('the migration of the first layout', () => {
  it('keeps drills, which are evaluated as they were then', async () => {
    unpack('713051b')
    const run = join(
      getDrillsDir('prod', 'hosts'),
      readdirSync(getDrillsDir('prod', 'hosts'))[0] ?? '',
    )
    const storedReport = parseReport(readFileSync(join(run, 'report.json'), 'utf8'), 'report.json')
    const { report, complete } = await evaluateRun(run, {
      now: Date.now(),
      against: { report: storedReport, name: 'then' },
    })

    const listVerdicts = (drillReport: typeof report) =>
      drillReport.faults.map(({ id, verdict, measured }) => [id, verdict, measured[0]?.failed])

    expect([complete, report.faults.length, listVerdicts(report)]).toEqual([
      true,
      3,
      listVerdicts(storedReport),
    ])
  })

  it('continues after a kill between two moves', () => {
    unpack('713051b')
    const contentsBefore = readFileContents(root)
    renameSync(join(root, 'clusters/demo'), join(root, 'labs/demo/cluster'))

    migrateState(root)
    migrateState(root)

    expect(readdirSync(join(root, 'journal'))).toEqual(['hosts-prod.ndjson', 'lab-demo.ndjson'])
    expect(readFileContents(root)).toEqual(contentsBefore)
  })

  it('replaces nothing that a later version has written', () => {
    unpack('713051b')
    for (const path of ['labs/demo/cluster/served', 'journal/hosts-prod.ndjson']) {
      mkdirSync(join(root, path, '..'), { recursive: true })
      writeFileSync(join(root, path), 'later')
    }

    const contentsBefore = readFileContents(root)
    expect(findProviderName('demo')).toBe('lab')
    expect(existsSync(join(root, 'set-aside/demo/pki'))).toBe(true)
    expect(readFileContents(root)).toEqual(contentsBefore)
  })

  it('gives the keys to both if hosts were rehearsed in a lab', () => {
    unpack('713051b')
    mkdirSync(join(root, 'labs/prod'))
    writeFileSync(join(root, 'clusters/prod/lab'), '')

    const keys = readFileContents(join(root, 'clusters/prod/pki'))
    expect([
      readFileContents(getStateDir('prod', 'lab').pki),
      readFileContents(getStateDir('prod', 'hosts').pki),
    ]).toEqual([keys, keys])
  })

  it('copies the clusters of a user from the shared directory', async () => {
    unpack('713051b', join(root, 'shared'))
    migrateState(join(root, 'own'), join(root, 'shared'))

    expect((await readApplied(getStateDir('prod', 'hosts', join(root, 'own'))))?.cluster.name).toBe(
      'prod',
    )
    expect(existsSync(getJournalPath('prod', 'hosts', join(root, 'own')))).toBe(true)
  })

  it('moves nothing while the earlier version is running', async () => {
    unpack('713051b')
    const lock = await takeLock(join(root, 'clusters/demo/lock'), 'up', () => new Date())

    expect(() => migrateState(root)).toThrow('Q4002')
    expect(existsSync(join(root, 'clusters/demo/pki'))).toBe(true)

    await lock.release()
  })
})

it('a backup of 91f987d opens', async () => {
  unpack('91f987d')
  expect(await verifyBackup(findReleaseBackup('91f987d'), {})).toMatchObject({
    v: 1,
    cluster: 'demo',
    etcd: { objects: 1 },
  })
})

it('a file of 713051b may have the timing guide, and etcd on only some control planes', () => {
  const members = [2, 3].map((n) => `  - { name: e-${n}, address: 10.99.0.1${n}, roles: [etcd] }\n`)
  const { cluster = expect.unreachable(), problems } = loadCluster(
    readFileSync(fixture('713051b/prod.yaml'), 'utf8') + members.join(''),
    'f',
  )

  expect(problems.map(({ code }) => code)).toEqual(expect.arrayContaining(['Q1902', 'Q1309']))
  expect([cluster.timing, getTopology(cluster), cluster.machines.some(hasEtcdPod)]).toEqual([
    'standard',
    'external-etcd',
    false,
  ])
  expect(loadCluster(toYaml(cluster), 'f').cluster?.machines).toEqual(cluster.machines)
})

describe('a bundle archive', () => {
  const extractArchive = (release: string) => {
    writeFileSync(
      join(root, 'bundle.tar'),
      gunzipSync(readFileSync(fixture(release, 'bundle.tar.gz'))),
    )

    return join(root, 'bundle.tar')
  }

  it.each(['713051b', '91f987d'])(
    'of %s opens, and its files match their digests',
    async (release) => {
      const { objects } = await readBundleArchive(extractArchive(release))
      execFileSync('tar', ['-xpf', 'bundle.tar'], { cwd: root })

      const problems = await verifyObjects({ at: join(root, 'objects'), objects, emit: () => {} })
      // Only root can unpack files with their owner.
      const withoutOwner = (text: unknown) => String(text).replace(/ \d+:\d+/, '')
      expect(
        problems.filter(({ data }) => withoutOwner(data.expected) !== withoutOwner(data.found)),
      ).toEqual([])
      expect(Object.keys(objects)).toHaveLength(5)
    },
  )

  it('supplies only binaries with the pinned version', async () => {
    const pins = selectPins(await readPins('v1.36.3'), {})
    const binaries = { kubelet: 'objects/kubernetes-1/kubelet', etcd: 'objects/etcd-1/etcd' }
    const previous = parseStoredBundle(JSON.stringify({ kubernetesVersion: 'v1.36.3', binaries }))

    expect(findReusableBinaries(previous, pins).get('kubelet')).toBe('kubernetes-1')
    expect([
      ...findReusableBinaries(
        { ...previous, versions: { kubelet: 'v1.36.3', etcd: 'v3.5.0' } },
        pins,
      ).keys(),
    ]).toEqual(['kubelet'])
  })
})
