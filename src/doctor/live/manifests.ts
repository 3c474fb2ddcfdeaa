import {
  controlPlanePods,
  findStrayManifests,
  getManifestPath,
} from '../../observe/stray-manifests.js'
import type { Rule } from '../analyzer.js'

export const strayManifest: Rule = {
  id: 'cluster/stray-manifest',
  title: 'Another file declares a pod of the control plane',
  explanation: `The kubelet reads every file in /etc/kubernetes/manifests whose name does not begin with a dot, and runs only one
of them for each pod.`,
  *check({ discovery }) {
    for (const host of discovery.hosts) {
      // Other installers give their only manifests other names.
      const pods = controlPlanePods.filter((pod) =>
        host.files.some(({ path }) => path === getManifestPath(pod)),
      )
      const strays = findStrayManifests(host.files, pods)
      if (!strays) continue

      yield {
        severity: 'warning',
        host: host.name,
        message: `${strays.evidence}.`,
        consequence:
          'An edit or an upgrade of the manifest may have no effect. The correction can restart the pod, so apply it to one host at a time.',
        correction: [strays.repair],
      }
    }
  },
}
