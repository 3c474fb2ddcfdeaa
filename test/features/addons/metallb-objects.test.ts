import { expect, it } from 'vitest'
import type { KubernetesObject } from '../../../src/client/kubernetes-object.js'
import { metallbObjects } from '../../../src/features/addons/render/metallb.js'
import { clusterObjects } from '../../../src/render/addons.js'
import { clusterWithPool } from '../../check/support/healthy.js'
import { demo } from '../../support/demo.js'

interface Spec {
  replicas?: number
  type?: string
  names?: { kind: string }
  versions?: { name: string; storage: boolean }[]
  template?: {
    spec: {
      containers: { image: string; args: string[] }[]
      tolerations?: unknown
      volumes?: { secret?: { secretName: string } }[]
    }
  }
}

const getSpec = (object: KubernetesObject | undefined): Spec => (object?.spec ?? {}) as Spec

const find = (kind: string, name: string) =>
  clusterObjects(clusterWithPool).find(
    (object) => object.kind === kind && object.metadata.name === name,
  )

it('exists only if the file has a pool', () => {
  expect(metallbObjects(demo)).toEqual([])
  expect(find('IPAddressPool', 'quorate')?.spec).toMatchObject({
    addresses: ['10.99.0.200-10.99.0.220'],
  })
})

it('declares every kind that its caches request, each with one stored version', () => {
  const kinds = metallbObjects(clusterWithPool).filter(
    (object) => object.kind === 'CustomResourceDefinition',
  )
  const expectedKinds =
    'BFDProfile BGPAdvertisement BGPPeer Community IPAddressPool L2Advertisement ServiceBGPStatus ServiceL2Status'
  expect(kinds.map((object) => getSpec(object).names?.kind).sort()).toEqual(
    expectedKinds.split(' '),
  )
  for (const kind of kinds) {
    expect(getSpec(kind).versions?.filter((version) => version.storage)).toHaveLength(1)
  }

  const peer = kinds.find((object) => getSpec(object).names?.kind === 'BGPPeer')
  expect(getSpec(peer).versions?.map((version) => version.name)).toEqual(['v1beta1', 'v1beta2'])
})

it('never declares the key of the speakers, which must not change', () => {
  expect(clusterObjects(clusterWithPool).filter((object) => object.kind === 'Secret')).toEqual([])
  const speaker = getSpec(find('DaemonSet', 'speaker')).template?.spec
  expect(speaker?.volumes?.map((volume) => volume.secret?.secretName)).toContain('memberlist')
})

it('announces only from nodes with ordinary pods, and assigns addresses without webhooks', () => {
  expect(getSpec(find('DaemonSet', 'speaker')).template?.spec.tolerations).toBeUndefined()
  const controller = getSpec(find('Deployment', 'controller'))
  expect(controller.replicas).toBe(1)
  expect(controller.template?.spec.containers[0]?.args).toContain('--webhook-mode=disabled')
})

it('leaves every address of the pool to the user', () => {
  const services = clusterObjects(clusterWithPool).filter(({ kind }) => kind === 'Service')
  expect(services.map(({ spec }) => spec.type)).not.toContain('LoadBalancer')
})
