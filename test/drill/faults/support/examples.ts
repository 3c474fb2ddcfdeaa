import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { loadCluster } from '../../../../src/config/load.js'
import { buildDrillScope } from '../../../../src/drill/faults/scope.js'
import { type Cluster, controlPlanes, nodes } from '../../../../src/model/cluster.js'
import { fakeFleet } from '../../../support/fake-machine.js'

const directory = resolve(import.meta.dirname, '../../../../examples')
/** This example refers to files that the user must provide, so it cannot be loaded. */
const ownEtcd = 'your-own-etcd.yaml'

const load = (name: string): Cluster => {
  const { cluster } = loadCluster(
    readFileSync(join(directory, name), 'utf8'),
    join(directory, name),
  )
  if (!cluster) throw new Error(`${name} is refused`)

  // For a hosted control plane, return the drill scope, which includes the host cluster's nodes.
  return cluster.hosted
    ? buildDrillScope(
        { cluster, fleet: emptyFleet },
        { cluster: cluster.hosted.host, fleet: emptyFleet },
      ).cluster
    : cluster
}

const emptyFleet = fakeFleet([])

/** Every example of a cluster, by its name without extension. */
export const examples: ReadonlyMap<string, Cluster> = new Map(
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter(
      (name) =>
        name.endsWith('.yaml') &&
        name !== ownEtcd &&
        /^kind: Cluster$/m.test(readFileSync(join(directory, name), 'utf8')),
    )
    .map((name) => [name.replace(/\.yaml$/, ''), load(name)]),
)

/** Machines that run the API servers of a healthy cluster. */
export const listApiServerMachines = (cluster: Cluster): string[] =>
  (cluster.hosted ? nodes(cluster.hosted.host) : controlPlanes(cluster)).map(
    (machine) => machine.name,
  )

export const example = (name: string): Cluster => {
  const cluster = examples.get(name)
  if (!cluster) throw new Error(`no example ${name}`)
  return cluster
}
