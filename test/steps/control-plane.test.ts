import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { sha256 } from '../../src/base/sha256.js'
import type { Cluster } from '../../src/model/cluster.js'
import type { FileSpec } from '../../src/model/managed-file.js'
import { etcdPeerUrl } from '../../src/render/etcd.js'
import { etcdPatchPath, kubeadmConfigPath } from '../../src/render/kubeadm.js'
import type { StepContext } from '../../src/steps/context.js'
import {
  buildKubeadmStamp,
  restartEtcdPod,
  startControlPlane,
} from '../../src/steps/control-plane.js'
import { recordPath } from '../../src/steps/edits/last-written.js'
import { getStaticPodPath, manifestDigestsPath } from '../../src/steps/static-pods/files.js'
import { findPointOfNoReturn } from '../../src/steps/static-pods/restart.js'
import { etcdClusterSpec, etcdMachine, MemberModel } from '../etcd/support/model.js'

const stackedCluster = (change: Partial<Cluster> = {}): Cluster => ({
  ...etcdClusterSpec(1, 2, 3),
  ...change,
  machines: etcdClusterSpec(1, 2, 3).machines.map((machine) => ({
    ...machine,
    roles: ['control-plane', 'etcd'],
  })),
})

/**
 * Starts the control plane of m3 with another configuration. Its etcd member has joined, but has no
 * vote yet. Returns what happened, in order.
 */
const restartControlPlane = async (change: Partial<Cluster> = {}): Promise<string[]> => {
  const model = new MemberModel(1, 2)
  model.data.set('m3', model.add(etcdPeerUrl(etcdMachine(3))).id)

  const cluster = stackedCluster(change)

  const sh = async (script: string): Promise<object> => {
    const [, name = ''] = /guest\/steps\/([a-z-]+)/.exec(script) ?? []
    if (name && name !== 'render-static-pods' && !/^begins=(''|$)/m.test(script)) {
      model.done.push(name)
    }
    if (name === 'await-restart') model.start('m3')

    return { exit: 0, stdout: '', stderr: '' }
  }

  const ctx = {
    ...model.access(cluster),
    cluster,
    desired: async () => [{ path: kubeadmConfigPath, content: 'new' }],
    facts: async () => ({
      files: { [(await buildKubeadmStamp(ctx, 'm3'))?.file.path ?? '']: 'old' },
      units: {},
    }),
    invalidateCache: () => {},
    api: async () => undefined,
    fleet: { machine: () => ({ name: 'm3', address: '10.0.0.3', write: async () => [], sh }) },
  } as unknown as StepContext

  await startControlPlane.run(ctx, 'm3')
  return model.done.filter((action) => !action.startsWith('add'))
}

it('an API server beside a new etcd member is awaited when the member has a vote, because it serves no requests before', async () => {
  expect(await restartControlPlane()).toEqual([
    'startable',
    'await-restart',
    'promote m3',
    'await-api-server',
    'reload-kubeconfigs',
    'remove-unused-parts',
  ])
  // While etcd moves, the API server uses other members.
  expect(await restartControlPlane({ etcd: { usedFrom: 'external-etcd' } })).toEqual([
    'startable',
    'await-restart',
    'reload-kubeconfigs',
    'remove-unused-parts',
  ])
})

const apiServerPath = getStaticPodPath('kube-apiserver')

const pod = (flags: string[], image = 'api:v1.37.3'): string =>
  stringify({ spec: { containers: [{ image, command: ['api', ...flags] }] } })

describe('a manifest that somebody has edited', () => {
  const encryptionFlag = '--encryption-provider-config=/k'

  /** Observes a control plane. m1 has these files, the others have none. */
  const observe = (files: Record<string, string>, desired: string, machine = 'm1') => {
    const line = (version: string, path: string, text?: string) =>
      text ? `${version} ${path} ${Buffer.from(text).toString('base64')}` : ''

    const versions = [
      line('live', manifestDigestsPath, files[manifestDigestsPath]),
      line('live', apiServerPath, files[apiServerPath]),
      line('wanted', apiServerPath, desired),
    ]

    const renderOutput = [
      ...versions,
      line('written', apiServerPath, files[recordPath(apiServerPath)]),
    ].join('\n')

    const sh = async (script: string) => ({
      exit: 0,
      stdout: script.includes('render-static-pods') ? renderOutput : '',
    })

    const digests = Object.fromEntries(
      Object.entries(files).map(([path, text]) => [path, sha256(text)]),
    )

    const ctx = {
      cluster: stackedCluster(),
      inService: async () => true,
      desired: async () => [{ path: kubeadmConfigPath, content: 'new' }],
      facts: async (name: string) => ({
        reachable: true,
        files: name === 'm1' ? digests : {},
        units: {},
      }),
      fleet: { machine: () => ({ sh, exec: async () => ({ stdout: '' }) }) },
    } as unknown as StepContext

    return startControlPlane.observe(ctx, machine)
  }

  const expectedEdits = (kept: boolean, of = apiServerPath) => [
    expect.objectContaining({ of, kept, field: 'spec.controlPlane.extraArgs.apiServer' }),
  ]

  const live = pod([encryptionFlag, '--a=1'])

  describe.each([
    ['with a record', { [apiServerPath]: live, [recordPath(apiServerPath)]: pod(['--a=1']) }],
    [
      'with only a digest',
      {
        [apiServerPath]: live,
        [manifestDigestsPath]: `${sha256(pod(['--a=1']))}  ${apiServerPath}\n`,
      },
    ],
  ])('%s', (_, files) => {
    it('is kept while quorate has nothing new for it', async () => {
      const { edits, differences } = await observe(files, pod(['--a=1']))
      expect([edits, differences]).toEqual([expectedEdits(true), undefined])
    })

    it('blocks a new version', async () => {
      const { edits, differences } = await observe(files, pod(['--a=2']))
      expect(edits).toEqual(expectedEdits(false))
      expect(differences?.[0]?.lines.join('\n')).toMatch(/^\+.*--a=2/m)
    })

    it('is no conflict when the cluster file has the same flag', async () => {
      expect((await observe(files, pod(['--a=1', encryptionFlag]))).edits).toBeUndefined()
    })

    it('blocks a new control plane, unless the cluster file has the same flag', async () => {
      expect((await observe(files, pod(['--a=1']), 'm2')).edits).toEqual(
        expectedEdits(false, `${apiServerPath} on m1`),
      )
      expect((await observe(files, pod(['--a=1', encryptionFlag]), 'm2')).edits).toBeUndefined()
    })
  })
})

it('a manifest is not rolled back after its component may have stored data in a new form', () => {
  expect(
    findPointOfNoReturn('kube-apiserver', pod([]), pod(['--encryption-provider-config=/k'])),
  ).toBe('answered')
  expect(findPointOfNoReturn('kube-apiserver', pod([], 'api:v1.36.3'), pod([]))).toBe('ready')
  expect(
    findPointOfNoReturn('kube-apiserver', pod([], 'api:v1.37.1'), pod(['--v=2'])),
  ).toBeUndefined()
  expect(findPointOfNoReturn('kube-scheduler', pod([], 'api:v1.36.3'), pod([]))).toBeUndefined()
})

it('a new version of etcd changes no other part of the configuration', async () => {
  const cluster = {
    ...etcdClusterSpec(1),
    machines: etcdClusterSpec(1).machines.map((machine) => ({
      ...machine,
      roles: ['control-plane', 'etcd'],
    })),
  }

  const machineFiles = new Map([
    [kubeadmConfigPath, 'old'],
    [etcdPatchPath, 'v1'],
  ])
  const desired = [
    { path: kubeadmConfigPath, content: 'new' },
    { path: etcdPatchPath, content: 'v2' },
  ]
  const model = new MemberModel(1)

  const ctx = {
    ...model.access(cluster as unknown as Cluster),
    cluster,
    inService: async () => false,
    desired: async () => desired,
    facts: async () => ({ files: {}, units: {} }),
    invalidateCache: () => {},
    fleet: {
      machine: () => ({
        address: '10.0.0.1',
        read: async (path: string) => machineFiles.get(path),
        write: async (files: FileSpec[]) =>
          files.map(({ path, content }) => machineFiles.set(path, String(content))),
        sh: async () => ({ exit: 0, stdout: '', stderr: '' }),
        exec: async () => ({ exit: 0, stdout: '', stderr: '' }),
      }),
    },
  } as unknown as StepContext

  await restartEtcdPod(ctx, 'm1')

  expect([machineFiles.get(kubeadmConfigPath), machineFiles.get(etcdPatchPath)]).toEqual([
    'old',
    'v2',
  ])

  const buildStamp = async (...contents: string[]) =>
    (
      await buildKubeadmStamp(
        {
          ...ctx,
          desired: async () => desired.map((file, i) => ({ ...file, content: contents[i] ?? '' })),
        },
        'm1',
      )
    )?.file

  const stamp = await buildStamp('old', 'v2')
  // The next change of the whole configuration finds out that kubeadm's file differs.
  expect(machineFiles.get(stamp?.path ?? '')).toBe(stamp?.content)
  expect(stamp).not.toEqual(await buildStamp('new', 'v2'))
})
