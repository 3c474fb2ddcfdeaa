/** What the releases wrote for real clusters (record.ts). No test here connects to a machine. */
import { X509Certificate } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { sha256 } from '../../src/base/sha256.js'
import { loadClusterFile } from '../../src/config/load.js'
import { reduceActivity, toActivity } from '../../src/dashboard/server/activity.js'
import { createReportLister } from '../../src/dashboard/server/reports.js'
import { evaluateRun } from '../../src/drill/evaluate-run.js'
import { renderHtmlReport } from '../../src/drill/report/html.js'
import { parseReport } from '../../src/drill/report/json.js'
import { readEncryption } from '../../src/features/encryption/render.js'
import { readTakeover } from '../../src/features/takeover/operate/record.js'
import { blobPath, readImage } from '../../src/image/blobs.js'
import { readLoadedImages } from '../../src/image/loaded.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { findTarget } from '../../src/operate/access/find-target.js'
import { listBackups, verifyBackup } from '../../src/operate/commands/backup.js'
import { readApplied, readIntended } from '../../src/operate/state/applied.js'
import { parseChange } from '../../src/operate/state/change-record.js'
import { readObserved } from '../../src/operate/state/observed.js'
import { findRecordedHost } from '../../src/operate/state/recorded-hosts.js'
import { findRecordedSpecs } from '../../src/operate/state/recorded-specs.js'
import {
  findProviderName,
  getDrillsDir,
  getJournalPath,
  getLockPath,
  getStateDir,
} from '../../src/operate/state/state.js'
import { casDigest } from '../../src/pki/cas.js'
import { findPki } from '../../src/pki/pki.js'
import { exportLeaves } from '../../src/pki/share-leaves.js'
import { appliedPath, intendedPath, sharedLeavesPath } from '../../src/render/identity.js'
import { takeLock } from '../../src/run/lock.js'
import { compareThreeWay } from '../../src/steps/edits/compare.js'
import { readFileVersions } from '../../src/steps/edits/last-written.js'
import { newStateForEachTest, root } from '../operate/support/state-root.js'
import {
  findReleaseBackup,
  fixture,
  listFilesRecursively,
  readFileContents,
  readRecordedEvents,
  recordedReleases,
  unpackTo,
} from './support/fixtures.js'

newStateForEachTest()

describe.each(recordedReleases)('%s', (release) => {
  const archive = (name: string): string => fixture(release, `${name}.tar.gz`)
  const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'))

  /**
   * The archives of the kubeadm cluster have the user's working directory, with the state directory
   * in it.
   */
  const openState = (name: string) => {
    unpackTo(root, archive(name))
    const [cluster, provider] = name.startsWith('lab')
      ? (['recorded', 'lab'] as const)
      : (['shop', 'hosts'] as const)
    if (provider === 'hosts') vi.stubEnv('QUORATE_STATE', join(root, 'state'))

    const contentsBefore = readFileContents(root)
    expect(findProviderName(cluster)).toBe(provider)
    expect(readFileContents(root)).toEqual(contentsBefore)

    return { state: getStateDir(cluster, provider), journal: getJournalPath(cluster, provider) }
  }

  /** Reads the files of a machine by their paths there. */
  const openMachine = (name: string) => {
    const directory = unpackTo(join(root, 'machine'), archive(name))
    const read = async (path: string) =>
      existsSync(join(directory, path)) ? readFileSync(join(directory, path), 'utf8') : undefined

    return {
      read,
      recorded: listFilesRecursively(join(directory, 'var/lib/quorate/written')).map(
        (path) => `/${path}`,
      ),
    }
  }

  it.each([
    ['lab', ['up done', 'image load done', 'drill done']],
    ['lab-interrupted', ['up done', 'image load done', 'drill done', 'up killed']],
    ['taken-over', ['adopt done', 'adopt done', 'apply done']],
  ])('the journal of %s has its runs', (name, runs) => {
    const events = readRecordedEvents(openState(name).journal)
    const activities = [...new Set(events.map(({ run }) => run))].map((id) =>
      toActivity(events.filter(({ run }) => run === id).reduce(reduceActivity, undefined), false),
    )

    expect(activities.map(({ verb, state }) => `${verb} ${state}`)).toEqual(runs)
  })

  it.each(['lab', 'adopted', 'taken-over'])(
    'the state %s has its last change with all fields, and no open one',
    async (name) => {
      const { state } = openState(name)

      expect(await readApplied(state)).toMatchObject(readJson(state.cluster))
      expect(await readIntended(state)).toBeUndefined()
      expect(await readObserved(state)).toBeUndefined()
    },
  )

  describe.each([
    ['lab', ['/etc/haproxy/haproxy.cfg']],
    ['taken-over', []],
  ])('the state %s and its machine cp-1', (name, editedFiles) => {
    it('have the same keys and certificates, so none is issued again', async () => {
      const { state } = openState(name)
      const { cluster, at, authorities, certificates } = await readApplied(state)
      expect([
        await casDigest(state.pki, cluster.etcd),
        sha256(await exportLeaves(state.pki)),
      ]).toEqual([authorities, certificates])

      const pki = await findPki(state.pki, { now: () => Date.parse(at) })
      const files = await pki.filesFor(
        cluster,
        cluster.machines.find((machine) => machine.name === 'cp-1'),
      )
      const keys = files.filter(({ path }) =>
        /^\/etc\/(kubernetes\/(pki\/|encryption-keys)|quorate\/cluster$)/.test(path),
      )

      expect(keys.map(({ path }) => path)).toEqual(
        expect.arrayContaining(['/etc/kubernetes/pki/apiserver.key', '/etc/quorate/cluster']),
      )

      const { read } = openMachine(`${name}-machine`)
      for (const { path, content } of keys) expect(await read(path), path).toBe(content)
    })

    it('tell an edited file from those that the release wrote', async () => {
      const machine = openMachine(`${name}-machine`)
      expect(machine.recorded).toEqual(
        expect.arrayContaining([
          '/etc/kubernetes/manifests/kube-apiserver.yaml',
          '/etc/kubernetes/kubeadm.yaml',
        ]),
      )

      const results = await Promise.all(
        machine.recorded.map(async (path) =>
          compareThreeWay(path, {
            ...(await readFileVersions(machine, path)),
            desired: 'a later version\n',
          }),
        ),
      )

      expect(results.flatMap(({ edit }) => edit?.of ?? [])).toEqual(editedFiles)
      expect(results.filter(({ setAside }) => setAside)).toHaveLength(editedFiles.length)
    })
  })

  describe('the hardened lab', () => {
    it('has the key of its Secrets', async () => {
      const { state } = openState('lab')
      const { forms, keys } = await readEncryption(state.pki)

      expect(keys.map(({ name }) => name)).toEqual(forms)
      expect(
        await openMachine('lab-machine').read('/etc/kubernetes/quorate/hardened-encryption.yaml'),
      ).toContain(keys[0].secret)
    })

    it('has its image, with every part', async () => {
      const { images: directory } = openState('lab').state
      const { images } = await readLoadedImages(directory)
      expect(images.map(({ name, parts }) => [name, parts.length])).toEqual([
        ['example.com/app:1', 3],
      ])
      expect((await readImage(directory, images[0].digest)).top.digest).toBe(images[0].digest)
      for (const part of images[0].parts) {
        expect(`sha256:${sha256(readFileSync(blobPath(directory, part)))}`).toBe(part)
      }
    })

    it('continues the change of a killed command, whose lock is free', async () => {
      const { state } = openState('lab-interrupted')
      expect(await readIntended(state)).toMatchObject({
        ...readJson(state.intended),
        generation: 2,
      })
      expect((await readApplied(state)).cluster.kubelet).toBeUndefined()
      expect((await findTarget('recorded', () => {})).cluster.kubelet).toEqual({
        config: { maxPods: 99 },
      })
      expect(existsSync(getLockPath('recorded', 'lab'))).toBe(true)

      await (await takeLock(getLockPath('recorded', 'lab'), 'up', () => new Date())).release()
    })

    it('has a backup that is listed and opens', async () => {
      openState('lab')
      expect(await listBackups(fixture(release))).toMatchObject([{ cluster: 'recorded' }])
      expect(Object.keys((await verifyBackup(findReleaseBackup(release), {})).files)).toContain(
        'encryption-keys.json',
      )
    })

    it('has a drill that is evaluated as it was then, and a report that is listed and rendered', async () => {
      unpackTo(root, archive('drill'))
      const drills = getDrillsDir('recorded', 'lab')
      const [id] = readdirSync(drills)
      const storedReport = parseReport(
        readFileSync(join(drills, id, 'report.json'), 'utf8'),
        'report.json',
      )
      const { report, complete } = await evaluateRun(join(drills, id), {
        now: Date.parse(storedReport.startedAt),
        against: { report: storedReport, name: 'then' },
      })

      const results = ({ faults }: typeof report) =>
        faults.map(({ id, verdict, measured, safety }) => [id, verdict, measured, safety.verdict])

      expect(storedReport.faults.map((fault) => fault.id)).toEqual([
        'no-fault',
        'etcd-leader-kill',
        'quorum-lost',
      ])
      expect([complete, results(report)]).toMatchObject([true, results(storedReport)])
      expect(await createReportLister(drills)()).toMatchObject({ reports: [{ id }], troubles: [] })
      expect(renderHtmlReport(storedReport)).toContain(storedReport.faults[1].title)
    })
  })

  describe('the kubeadm cluster', () => {
    it('is only observed at first, with its credentials', async () => {
      const { state } = openState('observed')
      const { cluster, observed, credentials } = readJson(state.observed)
      const observedState = await readObserved(state)

      expect(observedState).toMatchObject({ cluster: { ...cluster, observed }, credentials })
      expect(observedState.cluster.machines.map(({ name }) => name)).toEqual(['cp-1', 'w-1'])
      expect(
        new X509Certificate(observedState.credentials.api.cert).checkIssued(
          new X509Certificate(observedState.credentials.api.ca),
        ),
      ).toBe(true)
      await expect(findTarget('shop', () => {})).rejects.toMatchObject({
        problem: { code: problemCodes['cluster-only-observed'] },
      })
    })

    it('waits for its takeover after adopt', async () => {
      const { state } = openState('adopted')
      const takeover = await readTakeover(state)

      expect(takeover).toEqual(readJson(join(state.dir, 'takeover.json')))
      expect(takeover.machines.map(({ name }) => name)).toEqual(['cp-1', 'w-1'])
    })

    it.each(['adopted', 'taken-over'])('has a file that describes it when %s', async (name) => {
      const withoutDns = () => expect.unreachable('the address of each host is recorded')
      const { state } = openState(name)
      const { cluster, problems } = await loadClusterFile(
        join(root, 'shop.yaml'),
        findRecordedHost('hosts', withoutDns),
        findRecordedSpecs('hosts'),
      )

      expect(problems.filter(({ severity }) => severity === 'error')).toEqual([])

      // The record has the full paths of the files that the cluster file names.
      const { heldVersions: _, ...spec } = (await readApplied(state)).cluster
      const recorded = JSON.stringify(spec).replace(/\/var\/tmp\/quorate-lab-\w+\/owner-\w+/g, root)

      expect(cluster).toEqual(JSON.parse(recorded))
    })

    it('has the same record and certificates on its control plane after the takeover', async () => {
      const { state } = openState('taken-over')
      const { read } = openMachine('taken-over-machine')
      const applied = await readApplied(state)

      expect(await readTakeover(state)).toBeUndefined()
      expect(parseChange(await read(appliedPath), appliedPath)).toEqual(applied)
      expect(parseChange(await read(intendedPath), intendedPath).generation).toBe(
        applied.generation,
      )
      expect(await read(sharedLeavesPath)).toBe(await exportLeaves(state.pki))
    })

    it('has the backup from before the takeover', async () => {
      const { state } = openState('taken-over')
      const manifest = await verifyBackup(
        join(state.dir, 'snapshots/before-takeover.tar.gz.age'),
        {},
      )

      expect(manifest).toMatchObject({
        cluster: 'shop',
        place: 'hosts',
        versions: { kubernetes: 'v1.34.3' },
      })
    })
  })
})

it('a record of 18df0d12 keeps dual stack and the version of etcd', async () => {
  unpackTo(root, fixture('18df0d12', 'lab.tar.gz'))
  const { cluster } = await readApplied(getStateDir('recorded', 'lab'))

  expect(cluster).toMatchObject({
    endpoint: { ipv6Address: 'fd00:10:99::10' },
    network: { ipv6: {} },
    etcd: { version: '3.6' },
    machines: [1, 2, 3].map((n) => ({ ipv6Address: `fd00:10:99::2${n}` })),
  })
})

it('a record of e59cc6d6 keeps fast failover, VXLAN and the MTU', async () => {
  unpackTo(root, fixture('e59cc6d6', 'lab.tar.gz'))
  const { cluster } = await readApplied(getStateDir('recorded', 'lab'))

  expect(cluster).toMatchObject({
    fastFailover: true,
    network: { encapsulation: 'vxlan', mtu: 1450 },
  })
})

it('a record of 2d20957a keeps the pace of rollouts', async () => {
  unpackTo(root, fixture('2d20957a', 'lab.tar.gz'))
  const { cluster } = await readApplied(getStateDir('recorded', 'lab'))

  expect(cluster.rollout).toEqual({ maxUnavailable: '50%' })
})
