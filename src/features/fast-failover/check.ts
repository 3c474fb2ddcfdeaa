import {
  type Check,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatFindingNames,
} from '../../check/check.js'
import { controlPlanes } from '../../model/cluster.js'
import { hasFastFailover } from './model.js'

const runningCheck = defineCheck({
  id: 'fast-failover/running',
  description: 'every control plane probes the nodes',
  needs: ['fast-failover'],
  after: ['control-plane/ready'],
  applies: hasFastFailover,
  evaluate: (cluster, _observed, { fastFailover = [] }) => {
    const findings = controlPlanes(cluster).map(({ name }): Finding => {
      const facts = fastFailover.find(({ machine }) => machine === name)
      if (!facts) return findingUnknown(name, 'does not respond')

      return facts.state === 'ready' ? findingOk(name) : findingFailed(name, facts.state)
    })

    return evaluateFindings(findings, 'fast-failover-not-running', formatFindingNames)
  },
})

export const fastFailoverChecks: readonly Check[] = [runningCheck]
