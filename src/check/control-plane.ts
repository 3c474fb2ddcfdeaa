import { type Cluster, controlPlanes } from '../model/cluster.js'
import { summarizeReadyzFailures } from '../observe/api-facts.js'
import {
  type Check,
  defineCheck,
  describeNotReady,
  evaluateFindings,
  findingFailed,
  findingOk,
  findingUnknown,
  formatFindingNames,
} from './check.js'
import { needsClusterFile } from './requirements.js'

/** Hosted control planes have their own checks. */
const runsOnMachines = (cluster: Cluster): boolean => cluster.hosted === undefined

const readyCheck = defineCheck({
  id: 'control-plane/ready',
  description: 'every API server responds to /readyz at its own address',
  needs: ['api-servers'],
  applies: runsOnMachines,
  evaluate: (cluster, observed) => {
    const findings = controlPlanes(cluster).map(({ name }) => {
      const facts = observed.apiServers.find((server) => server.machine === name)
      if (!facts) return findingUnknown(name)
      if (facts.ready) return findingOk(name)

      const reason = [summarizeReadyzFailures(facts.failed), facts.reason ?? []].flat().join(': ')
      return findingFailed(name, describeNotReady('API server', reason), {
        data: { component: 'kube-apiserver' },
      })
    })

    return evaluateFindings(
      findings,
      'api-server-not-ready',
      `${formatFindingNames(findings)} ready`,
    )
  },
})

const versionsCheck = defineCheck({
  id: 'control-plane/versions',
  description: 'every API server runs the version in the file',
  needs: ['api-servers'],
  after: ['control-plane/ready'],
  steady: true,
  applies: runsOnMachines,
  requires: [needsClusterFile],
  evaluate: (cluster, observed) => {
    const findings = controlPlanes(cluster).map(({ name }) => {
      const version = observed.apiServers.find((server) => server.machine === name)?.version
      if (!version) return findingUnknown(name, 'version unknown')

      return version === cluster.kubernetesVersion
        ? findingOk(name)
        : findingFailed(name, `runs ${version} instead of ${cluster.kubernetesVersion}`)
    })

    return evaluateFindings(findings, 'api-server-version-differs', cluster.kubernetesVersion)
  },
})

export const controlPlaneChecks: readonly Check[] = [readyCheck, versionsCheck]
