import { type Cluster, controlPlanes } from '../model/cluster.js'
import { reasonNotReady } from '../observe/api-facts.js'
import {
  type Check,
  defineCheck,
  evaluateAll,
  fine,
  formatFindingNames,
  notSeen,
  stateOf,
  wrong,
} from './claim.js'
import { withClusterFile } from './requirements.js'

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
      if (!facts) return notSeen(name)

      return facts.ready
        ? fine(name)
        : wrong(name, stateOf('API server', reasonNotReady(facts.failed)))
    })

    return evaluateAll(findings, 'api-server-not-ready', `${formatFindingNames(findings)} ready`)
  },
})

const versionsCheck = defineCheck({
  id: 'control-plane/versions',
  description: 'every API server runs the version in the file',
  needs: ['api-servers'],
  after: ['control-plane/ready'],
  steady: true,
  applies: runsOnMachines,
  requires: [withClusterFile],
  evaluate: (cluster, observed) => {
    const findings = controlPlanes(cluster).map(({ name }) => {
      const version = observed.apiServers.find((server) => server.machine === name)?.version
      if (!version) return notSeen(name, 'version unknown')

      return version === cluster.kubernetesVersion
        ? fine(name)
        : wrong(name, `runs ${version} instead of ${cluster.kubernetesVersion}`)
    })

    return evaluateAll(findings, 'api-server-version-differs', cluster.kubernetesVersion)
  },
})

export const controlPlaneChecks: readonly Check[] = [readyCheck, versionsCheck]
