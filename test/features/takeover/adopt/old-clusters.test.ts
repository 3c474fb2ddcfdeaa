import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { loadCluster } from '../../../../src/config/load.js'
import { describeCluster } from '../../../../src/features/takeover/adopt/cluster-file.js'
import { findInstallerObstacles } from '../../../../src/features/takeover/adopt/prerequisites.js'
import { takesOverContainers } from '../../../../src/features/takeover/steps/kept-binaries.js'
import { runConfigValidate } from '../../../config/support/run-validate.js'
import { kubeadmCluster } from './support/kubeadm-cluster.js'

const adopt = ({
  version = 'v1.33.1',
  etcd = '3.5.21',
  os = 'ubuntu 24.04',
  runtime = 'containerd://1.7.24',
  worker = version,
}) => {
  const { discovery, editPod, node } = kubeadmCluster(3)
  discovery.api.version = version
  for (const pod of ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler']) {
    editPod(pod, (container) =>
      Object.assign(container, { image: `registry.k8s.io/${pod}:${version}` }),
    )
  }

  for (const member of discovery.etcd) member.version = etcd
  for (const { name, live } of discovery.hosts) {
    live.os = os
    node(name).status.nodeInfo = {
      kubeletVersion: name === 'w-1' ? worker : version,
      containerRuntimeVersion: runtime,
    }
  }

  const { text, obstacles } = describeCluster(discovery, {
    name: 'kubernetes',
    directories: { plain: '/files', secret: '/secret' },
  })

  return {
    text,
    nextSteps: [
      ...new Set([...findInstallerObstacles(discovery), ...obstacles].map(({ next }) => next)),
    ],
  }
}

describe('adopt', () => {
  it.each([
    ['v1.31.0', '3.5.15', '3.5'],
    ['v1.32.2', '3.5.19', '3.5'],
    ['v1.33.0', '3.5.21', '3.5'],
    ['v1.34.7', '3.6.5', undefined],
    ['v1.35.1', '3.6.6', undefined],
    ['v1.37.2', '3.7.0', '3.7'],
  ])('accepts %s and keeps its etcd %s', (version, etcd, keptVersion) => {
    const { text, nextSteps } = adopt({ version, etcd })

    expect(nextSteps).toEqual([])
    expect(parse(text).spec.etcd?.version).toBe(keptVersion)
    expect(
      loadCluster(text, 'cluster.yaml').problems.filter(({ severity }) => severity === 'error'),
    ).toEqual([])
  })

  it.each(['ubuntu 22.04', 'ubuntu 24.10', 'ubuntu 26.04', 'debian 12'])('accepts %s', (os) => {
    expect(adopt({ os }).nextSteps).toEqual([])
  })

  it('records a kubelet that is three minor versions behind', () => {
    const { text, nextSteps } = adopt({ worker: 'v1.30.2' })

    expect(nextSteps).toEqual([])
    expect(parse(text).spec.machines.map(({ keep }) => keep.kubeletVersion)).toEqual([
      undefined,
      undefined,
      undefined,
      'v1.30.2',
    ])
  })

  it.each([
    [{ version: 'v1.30.5' }, /^upgrade it with kubeadm to v1\.31 first.*adopt --observe/],
    [{ worker: 'v1.29.9' }, /upgrade its kubelet/],
    [{ etcd: '3.5.9' }, /update etcd to 3\.5\.11/],
    [{ os: 'ubuntu 20.04' }, /upgrade its operating system/],
    [{ runtime: 'cri-o://1.33.0' }, /migrate the node to containerd/],
  ])('names the next step for %o', (cluster, nextStep) => {
    expect(adopt(cluster).nextSteps).toEqual([expect.stringMatching(nextStep)])
  })
})

it.each([
  ['kubernetesVersion: v1.33.4', ['Q1904']],
  ['kubernetesVersion: v1.33.4\netcd: { version: "3.7" }', ['Q1903', 'Q1904']],
  ['kubernetesVersion: v1.33.4\nsecurity: { profile: hardened }', ['Q1903', 'Q1904']],
  ['kubernetesVersion: v1.34.3\netcd: { version: "3.5" }', []],
  ['kubernetesVersion: v1.35.0\netcd: { version: "3.5" }', ['Q1903']],
])('a file with %j has the problems %j', async (spec, codes) => {
  expect(
    (await runConfigValidate(spec)).codes.filter((code) => code.startsWith('Q19')).sort(),
  ).toEqual(codes)
})

it.each([
  ['2.4.0', '2.4.2', true],
  ['2.3.8', '2.4.2', true],
  ['1.7.32', '2.0.0', true],
  ['1.7.32', '2.4.2', false],
  ['2.2.1', '2.4.2', false],
  ['2.5.0', '2.4.2', false],
  ['an unknown version', '2.4.2', false],
])('containers of containerd %s keep running under %s: %s', (from, to, keepRunning) => {
  expect(takesOverContainers(from, to)).toBe(keepRunning)
})
