import { expect, it } from 'vitest'
import { stringify } from 'yaml'
import { findStrayManifests } from '../../src/observe/stray-manifests.js'
import { manifestFile } from './support/manifest-file.js'

const original = manifestFile('etcd')

it.each([
  manifestFile('etcd', 'etcd.yaml~'),
  manifestFile('etcd', 'a.json', JSON.stringify),
  manifestFile('etcd', 'two-documents', (pod) => `---\n${stringify(pod)}---\na: b\n`),
])('finds $path, and moves it while the kubelet is stopped', (file) => {
  expect(findStrayManifests([original, file], ['etcd'])).toEqual({
    originals: [original.path],
    evidence: `${file.path} also declares etcd`,
    repair: expect.stringMatching(/^systemctl stop kubelet && mv [^&]+; systemctl start kubelet$/),
  })
})

it.each([
  manifestFile('kube-vip'),
  manifestFile('etcd', '.etcd.yaml.swp'),
  manifestFile('etcd', 'old/etcd.yaml'),
  manifestFile('etcd', 'namespace', (pod) => stringify(pod).replace('kube-system', 'shop')),
  manifestFile('etcd', 'kind', (pod) => stringify({ ...pod, kind: 'Service' })),
  manifestFile('etcd', 'invalid', (pod) => `${stringify(pod)}{`),
  manifestFile('etcd', 'text', () => 'a note'),
  manifestFile('etcd', 'empty', () => ''),
])('ignores $path', (file) => {
  expect(findStrayManifests([original, file], ['etcd'])).toBeUndefined()
})

it('renames a copy instead if the pod would stop without it', () => {
  const copy = manifestFile('etcd', 'etcd.yml')
  const rename = `mv --no-clobber ${copy.path} ${original.path};`

  expect(findStrayManifests([copy], ['etcd'])?.repair).toContain(`kubelet && ${rename}`)
  expect(findStrayManifests([{ ...original, text: '{' }, copy], ['etcd'])?.repair).toContain(
    `${original.path} /etc/kubernetes/ && ${rename}`,
  )
})
