import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { applicationsOn, harmedApplications } from '../../src/steps/node-trial/applications.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcdPath || !serverPath)('an application that has lost its pod on a changed node', () => {
  let etcd: EtcdCluster
  let server: ApiServer
  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath, 1)
    server = await ApiServer.start(serverPath, etcd)
    await server.client.apply({ apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default', namespace: 'default' } })
  })
  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  const setReady = (path, readyReplicas) => server.client.patch(`${path}/status`, { status: { replicas: 2, readyReplicas } })
  const excuses = {
    replaced: (path) => setReady(path, 2),
    scaled: (path) => server.client.patch(path, { spec: { replicas: 1 } }),
    changed: (path) => server.client.patch(path, { spec: { template: { metadata: { labels: { version: '2' } } } } }),
    deleted: (path) => server.client.delete(path),
  }

  it.each(Object.entries(excuses))('is harmed until it is %s', async (name, excuse) => {
    const { client } = server
    const type = { apiVersion: 'apps/v1', kind: 'StatefulSet' }
    const metadata = { name, namespace: 'default' }
    const spec = { nodeName: name, containers: [{ name, image: 'none' }] }
    const template = { metadata: { labels: { name } }, spec }
    const owner = await client.create({ ...type, metadata, spec: { replicas: 2, selector: { matchLabels: { name } }, template } })
    const ownerReferences = [{ ...type, name, uid: owner.metadata.uid, controller: true }]
    const pod = await client.pathOf(
      await client.create({ apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, ownerReferences }, spec }),
    )
    const path = await client.pathOf(owner)
    await client.patch(`${pod}/status`, { status: { conditions: [{ type: 'Ready', status: 'True' }] } })
    await setReady(path, 2)
    const before = await applicationsOn(client, name)

    // So far, only a pod on another node has failed.
    await setReady(path, 1)
    expect(await harmedApplications(client, name, before)).toEqual([])
    await client.delete(pod, { graceMs: 0 })
    expect(await harmedApplications(client, name, before)).toEqual([`StatefulSet default/${name} has 1 of 2 pods ready`])
    await excuse(path)
    expect(await harmedApplications(client, name, before)).toEqual([])
  })
})
