import type { Analyzer } from '../analyzer.js'
import { limits } from '../limits.js'
import { definePastedRule } from '../pasted-rule.js'
import { listVrrpBalancers } from './balancers.js'
import { ipvsRules, listApiVirtualServers } from './ipvs-rules.js'
import { peerRules } from './peer-rules.js'
import { preemptionRules } from './preemption-rules.js'
import { proxyRules } from './proxy-rules.js'
import { keepalivedReader } from './reader.js'
import { startRules } from './start-rules.js'
import { timingRules } from './timing-rules.js'
import { trackingRules } from './tracking-rules.js'
import { weightRules } from './weight-rules.js'

export const keepalivedAnalyzer: Analyzer = {
  ...keepalivedReader,
  rules: [
    definePastedRule(keepalivedReader, { ignoresMark: false }),
    ...startRules,
    ...trackingRules,
    ...weightRules,
    ...timingRules,
    ...preemptionRules,
    ...peerRules,
    ...proxyRules,
    ...ipvsRules,
  ],
  *gaps(site) {
    const apiFiles = new Set([
      ...listVrrpBalancers(site)
        .filter(({ servesApi }) => servesApi)
        .map(({ file }) => file),
      ...listApiVirtualServers(site).map(({ service }) => service.file),
    ])

    const evaluated = new Set(listVrrpBalancers(site).map(({ instance }) => instance))

    for (const { file, config } of site.read(keepalivedReader)) {
      if (config.some(({ instances }) => instances.some((instance) => !evaluated.has(instance)))) {
        yield { file, reason: `doctor evaluates at most ${limits.vrrpInstances} VRRP instances` }
      } else if (config.some(({ partial }) => partial)) {
        yield { file, reason: 'a template or a missing file hides a part of it' }
      } else if (!apiFiles.has(file)) {
        yield {
          file,
          reason:
            'no address was recognised as that of the Kubernetes API, so its checks were not evaluated',
        }
      }
    }
  },
}
