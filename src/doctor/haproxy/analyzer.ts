import type { Analyzer } from '../analyzer.js'
import { definePastedRule } from '../pasted-rule.js'
import { noApiBackendReason } from '../proxy/recognise-api.js'
import { serverListRules } from '../proxy/server-list.js'
import { listApiBackends } from './api-backends.js'
import { haproxyReader } from './parse.js'
import { listCertainBackends } from './rules/backend-rule.js'
import { failoverRules } from './rules/failover.js'
import { readinessRules } from './rules/readiness.js'
import { statisticsRules } from './rules/statistics.js'
import { syntaxRules } from './rules/syntax.js'
import { trafficRules } from './rules/traffic.js'

export const haproxyAnalyzer: Analyzer = {
  ...haproxyReader,
  rules: [
    ...syntaxRules,
    definePastedRule(haproxyReader),
    ...readinessRules,
    ...failoverRules,
    ...trafficRules,
    ...statisticsRules,
    ...serverListRules({
      program: 'haproxy',
      proxies: (site) =>
        listCertainBackends(site).map(({ file, backend }) => ({ file, proxy: backend.summary })),
      serverLine: (name, endpoint, { options = '' }) => `server ${name} ${endpoint}${options}`,
    }),
  ],
  *gaps(site) {
    for (const { file, config } of site.read(haproxyReader)) {
      const backends = listApiBackends(config)
      const uncertainBackend = backends.find(({ isCertain }) => !isCertain)
      if (uncertainBackend) {
        yield {
          file,
          reason: `a template or a condition hides settings of ${uncertainBackend.section.name}, so they were not evaluated`,
        }
      } else if (backends.length === 0) {
        yield { file, reason: noApiBackendReason }
      }
    }
  },
}
