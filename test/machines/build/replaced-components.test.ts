import { expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 'owncomp'
const lab = clusters(name)

const machines = [
  machine('lb-1', 11, ['balancer']),
  machine('cp-1', 21, ['control-plane', 'etcd']),
  machine('w-2', 32, ['worker']),
  {
    ...machine('w-1', 31, ['worker']),
    labels: { tier: 'db' },
    taints: ['dedicated=db:NoSchedule'],
  },
]

const fileWith = (overrides: object = {}): string =>
  lab.file(name, { cloudProvider: 'external', machines, ...overrides })

const file = fileWith()
const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out
const get = async (...args: string[]) => JSON.parse(await kubectl('get', ...args, '-o', 'json'))
const uninitialized = 'node.cloudprovider.kubernetes.io/uninitialized'

it('is up before its cloud controller, says so, and leaves the nodes to it', async () => {
  const { out, err } = await lab.ok(['up', file])
  expect.soft(out + err).toContain('cloud controller manager')

  const { metadata, spec, status } = await get('node', 'w-1')
  expect(spec.taints.map(({ key }) => key).sort()).toEqual(['dedicated', uninitialized])
  expect(metadata.annotations['alpha.kubernetes.io/provided-node-ip']).toBe('10.99.0.31')
  expect(status.addresses).toContainEqual({ type: 'InternalIP', address: '10.99.0.31' })
  expect((await lab.run(['check', file])).out).toContain('Q5620')

  for (const node of ['cp-1', 'w-1', 'w-2']) {
    await kubectl(
      'patch',
      'node',
      node,
      '-p',
      JSON.stringify({ spec: { providerID: `test://${node}` } }),
    )

    await kubectl('taint', 'node', node, `${uninitialized}-`)
  }

  await lab.settled(file)
  expect((await lab.run(['check', file])).out).not.toContain('Q5620')
})

it('refuses an unknown kubelet field with its line', async () => {
  const { exit, err } = await lab.run(['up', fileWith({ kubelet: { config: { maxpods: 200 } } })])
  expect(exit).not.toBe(0)
  expect(err).toMatch(/owncomp\.yaml:\d+:\d+/)
  expect(err).toContain('unknown field maxpods')
})

it('removes CoreDNS and kube-proxy with its rules, and waits for a replacement', async () => {
  const { spec } = await get('-n', 'kube-system', 'daemonset', 'kube-proxy')
  const { data } = await get('-n', 'kube-system', 'configmap', 'kube-proxy')
  const disabledFile = fileWith({ dns: { enabled: false }, kubeProxy: { enabled: false } })
  expect((await lab.run(['up', disabledFile])).err).toMatch(/Q4512[\s\S]*Q4512/)

  const change = lab.run(['up', disabledFile, '--accept-loss'])
  const waitOptions = { timeout: 240_000, interval: 1000 }
  await expect
    .poll(
      () =>
        kubectl(
          '-n',
          'kube-system',
          'get',
          'deployments,daemonsets,services,configmaps',
          '-o',
          'name',
        ),
      waitOptions,
    )
    .not.toMatch(/dns|proxy/)
  expect.soft(await lab.ssh(file, 'w-1', 'nft list tables')).not.toContain('kube-proxy')

  const metadata = { name: 'own-proxy', namespace: 'kube-system' }
  spec.selector.matchLabels = spec.template.metadata.labels = { app: 'own-proxy' }
  Object.assign(spec.template.spec, {
    serviceAccount: 'own-proxy',
    serviceAccountName: 'own-proxy',
  })
  spec.template.spec.volumes[0].configMap.name = 'own-proxy'

  const items = [
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    { apiVersion: 'v1', kind: 'ConfigMap', metadata, data },
    { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata, spec },
  ]

  await kubectl(
    'create',
    'clusterrolebinding',
    'own-proxy',
    '--clusterrole=system:node-proxier',
    '--serviceaccount=kube-system:own-proxy',
  )

  await kubectl(
    'create',
    '-f',
    lab.write('own-proxy', JSON.stringify({ apiVersion: 'v1', kind: 'List', items })),
  )

  const { exit, out, err } = await change
  expect(exit, out + err).toBe(0)

  await lab.settled(disabledFile)
})

it('installs both again', async () => {
  await kubectl('-n', 'kube-system', 'delete', 'daemonset', 'own-proxy', '--cascade=foreground')
  expect((await lab.upTwice(fileWith())).map(({ id }) => id)).toEqual(
    expect.arrayContaining(['dns/replicas', 'workload/names']),
  )
})
