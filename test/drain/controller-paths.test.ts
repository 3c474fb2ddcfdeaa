import { expect, it } from 'vitest'
import { getControllerPath, listControllers } from '../../src/drain/controllers.js'

const buildPod = (apiVersion: string, kind: string) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: {
    namespace: 'shop',
    name: 'web-1',
    ownerReferences: [{ apiVersion, kind, name: 'web', controller: true }],
  },
})

const listRequests = async (pod: ReturnType<typeof buildPod>): Promise<string[]> => {
  const paths: string[] = []
  const list = async (path: string) => {
    paths.push(path)
    return { items: [] }
  }

  await listControllers({ list } as never, [pod, pod])
  return paths
}

it.each([
  ['apps/v1', 'Deployment', '/apis/apps/v1', 'deployments'],
  ['apps/v1', 'ReplicaSet', '/apis/apps/v1', 'replicasets'],
  ['apps/v1', 'StatefulSet', '/apis/apps/v1', 'statefulsets'],
  ['apps/v1', 'DaemonSet', '/apis/apps/v1', 'daemonsets'],
  ['batch/v1', 'Job', '/apis/batch/v1', 'jobs'],
  ['v1', 'ReplicationController', '/api/v1', 'replicationcontrollers'],
])('%s %s is a built-in controller', async (apiVersion, kind, group, plural) => {
  const pod = buildPod(apiVersion, kind)

  expect(getControllerPath(pod)).toBe(`${group}/namespaces/shop/${plural}/web`)
  expect(await listRequests(pod)).toEqual([`${group}/${plural}`])
})

it.each([
  ['v1', 'Node'],
  ['v1', 'Pod'],
  ['apps.kruise.io/v1beta1', 'StatefulSet'],
])('%s %s is not a built-in controller', async (apiVersion, kind) => {
  const pod = buildPod(apiVersion, kind)

  expect(getControllerPath(pod)).toBeUndefined()
  expect(await listRequests(pod)).toEqual([])
})
