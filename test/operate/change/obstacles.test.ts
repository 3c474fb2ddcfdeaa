import { describe, expect, it } from 'vitest'
import { evaluateStrayManifests } from '../../../src/operate/change/obstacles/manifests.js'
import {
  evaluateStaleNodes,
  readUnmanagedNodes,
} from '../../../src/operate/change/obstacles/nodes.js'
import { demo } from '../../support/demo.js'
import { buildBaseline, planWith } from '../support/baseline.js'

const updates = (of: string) => ({ differences: [{ of, action: 'update', lines: [] }] })

describe('a stray manifest', () => {
  const strays = { machine: 'cp-1', originals: ['/etcd.yaml'], evidence: '', repair: '' }
  const restart = { id: 'control-plane/start/cp-1', machine: 'cp-1', interrupts: ['api-server'] }

  it.each([
    ['error', 'a restart', 'apply', restart],
    ['error', 'an etcd update', 'maintenance', { ...restart, id: 'update/machine/cp-1' }],
    ['error', 'a restore of other flags', 'restore', { ...restart, ...updates('/etcd.yaml') }],
    ['warning', 'a restore', 'restore', restart],
    ['warning', 'a restart elsewhere', 'apply', { ...restart, machine: 'cp-2' }],
    ['warning', 'the start of a kubelet', 'apply', { ...restart, interrupts: [] }],
  ])('has the severity %s for %s', (severity, _, kind, step) => {
    expect(evaluateStrayManifests(buildBaseline({ kind }), planWith(step), [strays])).toMatchObject(
      [{ severity }],
    )
  })
})

describe('a Node', () => {
  const evaluate = async ({
    name = 'w-old',
    ready = 'Unknown',
    daemonSet = 'calico-node',
    podOwner = daemonSet,
    maxUnavailable = 1,
    plan = planWith(updates(`DaemonSet kube-system/${daemonSet}`)),
  }): Promise<string | undefined> => {
    const namespace = 'kube-system'
    const ownerReferences = [{ controller: true, kind: 'DaemonSet', name: podOwner }]
    const objects = {
      nodes: { metadata: { name }, status: { conditions: [{ type: 'Ready', status: ready }] } },
      pods: { metadata: { namespace, ownerReferences } },
      daemonsets: {
        metadata: { namespace, name: daemonSet },
        spec: { updateStrategy: { rollingUpdate: { maxUnavailable } } },
        status: { desiredNumberScheduled: 5 },
      },
    }

    const client = { list: async (path) => ({ items: [objects[path.split('/').at(-1)]] }) }
    const nodes = await readUnmanagedNodes(client, [demo])
    return evaluateStaleNodes(buildBaseline({ kind: 'apply' }), plan, nodes)[0]?.severity
  }

  it.each([
    ['error', 'it blocks a rollout', {}],
    ['error', 'it uses up a percentage', { maxUnavailable: '20%' }],
    ['warning', 'quorate completes the rollout itself', { daemonSet: 'kube-proxy' }],
    ['warning', 'the rollout can pass it', { maxUnavailable: '25%' }],
    ['warning', 'the DaemonSet has no pod there', { podOwner: 'other' }],
    ['warning', 'nothing rolls out', { plan: planWith() }],
    [undefined, 'it is in the file', { name: 'w-1' }],
    [undefined, 'it is Ready', { ready: 'True' }],
    [undefined, 'it is still joining', { ready: 'False' }],
  ])('has the severity %s if %s', async (severity, _, state) => {
    expect(await evaluate(state)).toBe(severity)
  })
})
