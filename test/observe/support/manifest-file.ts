import { stringify } from 'yaml'
import type { DiscoveredFile } from '../../../src/model/discovery.js'

/** A file in the manifest directory that declares a pod in kube-system. */
export const manifestFile = (
  name: string,
  file = `${name}.yaml`,
  format: (pod: object) => string = stringify,
): DiscoveredFile => ({
  path: `/etc/kubernetes/manifests/${file}`,
  text: format({
    kind: 'Pod',
    metadata: { name, namespace: 'kube-system' },
    spec: { containers: [{ image: 'example' }] },
  }),
})
