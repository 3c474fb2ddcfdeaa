import type { Program } from '../program.js'
import { componentRules } from './components.js'
import { endpointRules } from './endpoint.js'
import { kubeVipRules } from './kube-vip.js'
import { isBareKubelet, kubernetesReader, startsOf } from './reader.js'

export const kubernetes: Program = {
  ...kubernetesReader,
  rules: [...componentRules, ...endpointRules, ...kubeVipRules],
  gaps: (site) =>
    startsOf(site)
      .filter(isBareKubelet)
      .map(({ file }) => ({
        file,
        reason:
          'the kubelet gets its flags from a drop-in. Give doctor the directory kubelet.service.d too',
      })),
}
