import { describe, expect, it } from 'vitest'
import { predictRejections } from '../../../src/steps/kubelet-admission/rejections.js'

const capacity = { pods: '110', cpu: '4', memory: '4Gi', 'ephemeral-storage': '10Gi' }
const node = {
  metadata: { name: 'w-1', labels: { tier: 'web' } },
  status: { capacity, allocatable: capacity },
}

const pod = (name, spec = {}, metadata = {}) => ({
  metadata: { name, namespace: 'default', ...metadata },
  spec,
})

const listRejected = (pods, settings = undefined, onNode = node) =>
  predictRejections(onNode, pods, settings && { config: {}, flags: {}, ...settings }).map(
    (rejection) => rejection.pod.metadata.name,
  )

describe('a kubelet that restarts', () => {
  it('rejects the running pods that no longer select the node', () => {
    const nodeSelectorTerms = [{ matchExpressions: [{ key: 'disk', operator: 'Exists' }] }]
    const nodeAffinity = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } }
    const pods = [
      pod('web', { nodeSelector: { tier: 'web' } }),
      pod('db', { nodeSelector: { tier: 'db' } }),
      pod('cache', { affinity: { nodeAffinity } }),
      { ...pod('finished', { nodeSelector: { tier: 'db' } }), status: { phase: 'Succeeded' } },
    ]

    expect(listRejected(pods)).toEqual(['db', 'cache'])
  })

  it.each([
    ['NoExecute', ['web']],
    ['NoSchedule', []],
  ])('with a %s taint rejects %j', (effect, expected) => {
    const pods = [
      pod('web'),
      pod('tolerant', { tolerations: [{ operator: 'Exists', tolerationSeconds: 60 }] }),
      pod('static', {}, { annotations: { 'kubernetes.io/config.mirror': '1' } }),
    ]

    const tainted = { ...node, spec: { taints: [{ key: 'a', effect }] } }
    expect(listRejected(pods, undefined, tainted)).toEqual(expected)
  })

  it.each([
    [{ config: { maxPods: 2 } }, []],
    [{ config: { maxPods: 1 } }, ['new']],
    [{ config: { maxPods: 1 }, flags: { 'max-pods': '2' } }, []],
    [{ config: { systemReserved: { cpu: '1' }, kubeReserved: { cpu: '1' } } }, []],
    [{ config: { systemReserved: { cpu: '1' }, kubeReserved: { cpu: '1001m' } } }, ['new']],
    [{ config: { reservedSystemCPUs: '0-1,3' } }, ['new']],
    [{ flags: { 'kube-reserved': 'cpu=1,memory=1948Mi' } }, []],
    [{ flags: { 'kube-reserved': 'cpu=1,memory=1949Mi' } }, ['new']],
    [{ config: { evictionHard: { 'memory.available': '80%' } } }, ['old', 'new']],
    [{ flags: { 'eviction-hard': 'nodefs.available<9Gi' } }, ['new']],
  ])('with %j rejects %j', (settings, expected) => {
    const requests = { cpu: '1', memory: '1Gi', 'ephemeral-storage': '1Gi' }
    const spec = { containers: [{ resources: { requests } }] }
    const pods = [
      pod('new', spec, { creationTimestamp: '2026-02-01T00:00:00Z' }),
      pod('old', spec, { creationTimestamp: '2026-01-01T00:00:00Z' }),
    ]

    expect(listRejected(pods, settings)).toEqual(expected)
  })

  it('rejects a pod whose sysctl is no longer allowed', () => {
    const pods = ['net.core.somaxconn', 'net.ipv4.tcp_syncookies'].map((name) =>
      pod(name, { securityContext: { sysctls: [{ name }] } }),
    )

    expect(listRejected(pods, {})).toEqual(['net.core.somaxconn'])
    expect(listRejected(pods, { config: { allowedUnsafeSysctls: ['a', 'net.*'] } })).toEqual([])
  })
})
