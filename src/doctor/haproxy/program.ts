import type { Program } from '../program.js'
import { serverListRules } from '../proxy/server-list.js'
import { haproxyReader } from './parse.js'
import { certainBackends } from './rules/backend-rule.js'
import { failoverRules } from './rules/failover.js'
import { readinessRules } from './rules/readiness.js'
import { syntaxRules } from './rules/syntax.js'
import { trafficRules } from './rules/traffic.js'

export const haproxy: Program = {
  ...haproxyReader,
  rules: [
    ...syntaxRules,
    ...readinessRules,
    ...failoverRules,
    ...trafficRules,
    ...serverListRules({
      program: 'haproxy',
      proxies: (site) => certainBackends(site).map(({ file, backend }) => ({ file, proxy: backend.summary })),
      serverLine: (name, endpoint) => `server ${name} ${endpoint} check`,
    }),
  ],
}
