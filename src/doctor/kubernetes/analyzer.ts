import type { Analyzer } from '../analyzer.js'
import { componentRules } from './components.js'
import { endpointRules } from './endpoint.js'
import { isBareKubelet, kubernetesReader, listInvocations } from './reader.js'

export const kubernetesAnalyzer: Analyzer = {
  ...kubernetesReader,
  rules: [...componentRules, ...endpointRules],
  gaps: (site) =>
    listInvocations(site)
      .filter(isBareKubelet)
      .map(({ file }) => ({
        file,
        reason:
          'the kubelet gets its flags from a drop-in. Give doctor the directory kubelet.service.d too',
      })),
}
