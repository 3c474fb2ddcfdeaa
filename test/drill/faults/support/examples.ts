import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { loadCluster } from '../../../../src/config/load.js'
import { buildDrillScope } from '../../../../src/drill/faults/scope.js'
import { fakeFleet } from '../../../../src/machine/fake.js'
import { type Cluster, controlPlanes, nodes } from '../../../../src/model/cluster.js'

const directory = resolve(import.meta.dirname, '../../../../examples')
/** An example with files that only its user has. */
const ownEtcd = 'your-own-etcd.yaml'

const load = (name: string): Cluster => {
  const { cluster } = loadCluster(
    readFileSync(join(directory, name), 'utf8'),
    join(directory, name),
  )
  if (!cluster) throw new Error(`${name} is refused`)

  // For a hosted control plane, the scope of its drill.
  return cluster.hosted
    ? buildDrillScope({ cluster, fleet: nobody }, { cluster: cluster.hosted.host, fleet: nobody })
        .cluster
    : cluster
}

const nobody = fakeFleet([])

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
export const serversOf = (cluster: Cluster): string[] =>
  (cluster.hosted ? nodes(cluster.hosted.host) : controlPlanes(cluster)).map((m) => m.name)

export const example = (name: string): Cluster => {
  const found = examples.get(name)
  if (!found) throw new Error(`no example ${name}`)
  return found
}
