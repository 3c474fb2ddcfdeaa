import { type Cluster, controlPlanes } from '../model/cluster.js'
import { reasonNotReady } from '../observe/api-facts.js'
import {
  type Check,
  defineCheck,
  evaluateAll,
  fine,
  listed,
  notSeen,
  stateOf,
  wrong,
} from './claim.js'
import { withClusterFile } from './requirements.js'

/** Hosted control planes have their own checks. */
const onMachines = (cluster: Cluster): boolean => cluster.hosted === undefined

const ready = defineCheck({
  id: 'control-plane/ready',
  claim: 'every API server answers /readyz at its own address',
  needs: ['api-servers'],
  applies: onMachines,
  judge: (cluster, observed) => {
    const findings = controlPlanes(cluster).map(({ name }) => {
      const facts = observed.apiServers.find((server) => server.machine === name)
      if (!facts) return notSeen(name)

      return facts.ready
        ? fine(name)
        : wrong(name, stateOf('API server', reasonNotReady(facts.failed)))
    })

    return evaluateAll(
      findings,
      'api-server-not-ready',
      (all) => `${listed(all.map((one) => one.name))} ready`,
    )
  },
})

const versions = defineCheck({
  id: 'control-plane/versions',
  claim: 'every API server runs the version in the file',
  needs: ['api-servers'],
  after: ['control-plane/ready'],
  steady: true,
  applies: onMachines,
  requires: [withClusterFile],
  judge: (cluster, observed) => {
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

export const controlPlaneChecks: readonly Check[] = [ready, versions]
