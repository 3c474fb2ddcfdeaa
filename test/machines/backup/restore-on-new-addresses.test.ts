import { join } from 'node:path'
import { expect, it } from 'vitest'
import { agnhostImage } from '../../../src/render/probe.js'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-addresses'
const { cwd, file, ok, kubectl, ssh, settled, down } = clusters(name)

const fileWithAddresses = (
  controlPlane: number,
  firstWorker: number,
  secondWorker: number,
): string =>
  file(name, {
    machines: [
      machine('cp-1', controlPlane, ['control-plane', 'etcd', 'balancer']),
      machine('w-1', firstWorker, ['worker']),
      machine('w-2', secondWorker, ['worker']),
    ],
  })

it('restores a backup on machines with new and swapped addresses, with the settings and pods of their nodes', async () => {
  const path = fileWithAddresses(21, 31, 32)
  const read = async (...object: string[]) =>
    JSON.parse((await kubectl(path, 'get', ...object, '-o', 'json')).out)

  await ok(['up', path])
  await kubectl(path, 'label', 'node', 'w-2', 'disk=ssd')
  await kubectl(path, 'annotate', 'node', 'w-2', 'rack=7')
  await kubectl(path, 'taint', 'node', 'w-2', 'dedicated=db:NoSchedule')

  const { nodeInfo } = (await read('node', 'w-2')).status
  const image = agnhostImage({ kubernetesVersion: nodeInfo.kubeletVersion })
  await kubectl(
    path,
    'run',
    'alone',
    `--image=${image}`,
    '--overrides={"spec":{"nodeName":"w-2"}}',
    '--',
    'netexec',
  )

  const backup = JSON.parse((await ok(['backup', 'create', path, '--to', cwd, '-o', 'json'])).out)
  await down(name)

  await ok(['restore', join(cwd, backup.name), fileWithAddresses(24, 32, 31), '--yes', name])
  expect(await read('node', 'w-2')).toMatchObject({
    metadata: {
      labels: { disk: 'ssd', 'kubernetes.io/arch': nodeInfo.architecture },
      annotations: { rack: '7', 'volumes.kubernetes.io/controller-managed-attach-detach': 'true' },
    },
    spec: {
      podCIDR: '10.244.31.0/24',
      taints: [{ key: 'dedicated', value: 'db', effect: 'NoSchedule' }],
    },
  })

  const readPodAddress = async () => (await read('pod', 'alone')).status.podIP
  await expect.poll(readPodAddress, { timeout: 120_000, interval: 1000 }).toMatch(/^10\.244\.31\./)
  expect(
    await ssh(
      path,
      'w-1',
      `curl -sSf -m 5 --retry 10 --retry-all-errors http://${await readPodAddress()}:8080/hostname`,
    ),
  ).toBe('alone')

  await settled(path)
  await down(name)
})
