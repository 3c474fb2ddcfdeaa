import { expect, it } from 'vitest'
import { validateImagesUnused } from '../../../src/operate/commands/image-users.js'

const [index, manifest, id] = ['a', 'b', 'c'].map((digit) => `sha256:${digit.repeat(64)}`)
const web = { name: 'docker.io/library/web:1', digest: index, parts: [index, manifest, id] }

const podWith = (image: string) => ({ spec: { containers: [{ image }] } })
const template = podWith('web:1')
const scaledTo = (replicas: number) => ({ spec: { replicas, template } })
const ownedBy = (kind: string) => ({
  metadata: { ownerReferences: [{ kind, name: 'owner', controller: true }] },
})
const jobWith = (type: string) => ({
  spec: { template },
  status: { conditions: [{ type, status: 'True' }] },
})

/** The users of `web` in a cluster with this one object. */
const findUsers = async (resource: string, object, remainingImages = []) => {
  const item = { ...object, metadata: { name: 'a', namespace: 'shop', ...object.metadata } }
  const list = async (path: string) => ({ items: path.endsWith(`/${resource}`) ? [item] : [] })

  const problems = await validateImagesUnused(
    { api: async () => ({ list }) },
    [web],
    remainingImages,
  )
  return problems.map(({ data }) => data.users)
}

it.each([
  ['Deployment', scaledTo(0)],
  ['StatefulSet', scaledTo(0)],
  ['ReplicaSet', scaledTo(0)],
  ['ReplicationController', scaledTo(0)],
  ['DaemonSet', { spec: { template } }],
  ['Job', jobWith('Suspended')],
  ['CronJob', { spec: { suspend: true, jobTemplate: { spec: { template } } } }],
  ['PodTemplate', { template }],
  ['Pod', { ...template, ...ownedBy('Node') }],
  ['Pod', { spec: { initContainers: [{ image: 'library/web:1' }] } }],
  ['Pod', { spec: { volumes: [{}, { image: { reference: web.name } }] } }],
  ['Pod', podWith(`web:other@${index}`)],
  ['Pod', podWith(`web@${manifest}`)],
  ['Pod', podWith(id)],
])('a %s needs the image: %j', async (kind, object) => {
  expect(await findUsers(`${kind.toLowerCase()}s`, object)).toEqual([`${kind} shop/a`])
})

it.each([
  ['replicasets', { ...scaledTo(0), ...ownedBy('Deployment') }],
  ['jobs', jobWith('Complete')],
  ['jobs', jobWith('Failed')],
  ['pods', { ...template, status: { phase: 'Succeeded' } }],
  ['pods', { ...template, metadata: { deletionTimestamp: '2026-12-24T10:00:00Z' } }],
  ['pods', podWith('web:2')],
  ['pods', podWith('example.com/web:1')],
])('these %s do not: %j', async (resource, object) => {
  expect(await findUsers(resource, object)).toEqual([])
})

it('names the Deployment whose rollout has not replaced all pods', async () => {
  const replicaSet = { ...scaledTo(1), ...ownedBy('Deployment') }
  expect(await findUsers('replicasets', replicaSet)).toEqual(['Deployment shop/owner'])
})

it('another tag of the same content keeps the digest available, but not the tag', async () => {
  const remainingImages = [{ ...web, name: 'docker.io/library/web:stable' }]

  expect(await findUsers('pods', podWith(`web@${index}`), remainingImages)).toEqual([])
  expect(await findUsers('pods', template, remainingImages)).toEqual(['Pod shop/a'])
})

it('refuses if no API server responds', async () => {
  const problems = await validateImagesUnused({ api: async () => undefined }, [web], [])
  expect(problems).toMatchObject([{ code: 'Q2510' }])
})
