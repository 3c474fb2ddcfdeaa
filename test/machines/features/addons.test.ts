import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { pauseImage } from '../../../src/render/containerd.js'
import { objects } from '../../features/addons/support/addons.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { findHelm } from '../../support/shop/helm.js'

const name = 't-addons'
const lab = clusters(name)
const env = { PATH: `${dirname(await findHelm())}:${process.env.PATH}` }
const machines = [machine('cp-1', 21, ['control-plane', 'etcd', 'worker', 'balancer'])]

const fileWith = (addons, hosts = machines) =>
  lab.file(name, {
    machines: hosts,
    network: { plugin: 'none' },
    addons: { localStorage: true, metricsServer: true, ...addons },
  })

/** A network plugin for one node. The image of local-path-provisioner has a shell. */
const writeChart = () => {
  const ipam = {
    type: 'host-local',
    ranges: [[{ subnet: '10.244.21.0/24' }]],
    routes: [{ dst: '0.0.0.0/0' }],
  }

  const config = JSON.stringify({
    cniVersion: '1.0.0',
    name: 'own',
    plugins: [{ type: 'ptp', ipam }],
  })

  const labels = { app: 'network' }
  const spec = {
    hostNetwork: true,
    nodeSelector: { 'kubernetes.io/hostname': '{{ .Values.node }}' },
    tolerations: [{ operator: 'Exists' }],
    initContainers: [
      {
        name: 'install',
        image: 'docker.io/rancher/local-path-provisioner:v0.0.37',
        command: ['/bin/sh', '-c', 'echo "$0" > /cni/10-own.conflist', config],
        volumeMounts: [{ name: 'cni', mountPath: '/cni' }],
      },
    ],
    containers: [{ name: 'agent', image: pauseImage }],
    volumes: [{ name: 'cni', hostPath: { path: '/etc/cni/net.d', type: 'DirectoryOrCreate' } }],
  }

  const agent = { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata: { name: 'network' } }
  mkdirSync(join(lab.cwd, 'network/templates'), { recursive: true })
  writeFileSync(
    join(lab.cwd, 'network/Chart.yaml'),
    stringify({ apiVersion: 'v2', name: 'network', version: '1.0.0' }),
  )

  writeFileSync(
    join(lab.cwd, 'network/templates/agent.yaml'),
    stringify(
      {
        ...agent,
        spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
      },
      { aliasDuplicateObjects: false },
    ),
  )
}

const charts = [
  { name: 'network', namespace: 'kube-system', path: 'network', values: { node: 'cp-1' } },
]

describe('a cluster whose network plugin is a chart', () => {
  it('comes up', async () => {
    writeChart()
    await lab.ok(['up', fileWith({ charts, metricsServer: false })], { env })
  })

  it('gets another built-in add-on without a restart of its components', async () => {
    const readProcessesAndBinaries = () =>
      lab.ssh(
        fileWith({ charts }),
        'cp-1',
        'pidof kubelet containerd etcd kube-scheduler; stat -c %i /usr/local/bin/*',
      )

    const before = await readProcessesAndBinaries()
    await lab.ok(['up', fileWith({ charts })], { env })
    expect(await readProcessesAndBinaries()).toBe(before)

    await lab.settled(fileWith({ charts }))
    await lab.ok(['check', fileWith({ charts })])
  })

  it('keeps that chart unless the loss is accepted', async () => {
    const { exit, err } = await lab.run(['up', fileWith({})], { env })
    expect([exit, err]).toEqual([1, expect.stringMatching(/Q4544[\s\S]*pod\s+network/)])
  })

  it('reports a broken add-on, and is repaired in spite of it', async () => {
    const brokenDeployment = structuredClone(objects.deployment)
    Object.assign(brokenDeployment.spec.template.spec.containers[0], { imagePullPolicy: 'Never' })

    const path = fileWith({
      charts,
      manifests: [lab.write('broken', stringify(brokenDeployment))],
      timeoutSeconds: 10,
    })

    await lab.kubectl(path, '-n', 'kube-system', 'delete', 'deployment', 'coredns')
    const { exit, err } = await lab.run(['up', path])
    expect([exit, err]).toEqual([1, expect.stringMatching(/Q4541[\s\S]*default\/web/)])

    const checks = JSON.parse((await lab.run(['check', path, '-o', 'json'])).out)
    expect(checks.filter(({ verdict }) => verdict !== 'True').map(({ id }) => id)).toEqual([
      'cluster/addons',
    ])
    expect((await lab.ok(['certs', 'renew', path])).err).toMatch(
      /add-ons were left as they are.*has not finished/s,
    )
  })

  it('is restored on another machine, where the chart needs other values, and the next command applies them', async () => {
    const backup = JSON.parse(
      (await lab.ok(['backup', 'create', name, '--to', lab.cwd, '-o', 'json'])).out,
    )
    await lab.down(name)

    const movedFile = fileWith({ charts: [{ ...charts[0], values: { node: 'cp-2' } }] }, [
      machine('cp-2', 22, machines[0].roles),
    ])
    const { exit, err } = await lab.run(
      ['restore', join(lab.cwd, backup.name), movedFile, '--yes', name],
      { env },
    )

    expect([exit, err]).toEqual([
      4,
      expect.stringMatching(
        /differ from the files.*Release kube-system\/network differs.*quorate up/s,
      ),
    ])

    await lab.ok(['up', movedFile], { env })
    await lab.settled(movedFile)
  })
})
