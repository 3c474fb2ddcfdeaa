// Finds the facts of each etcd member, for the checks of etcd.

import { type Cluster, etcdMachines } from '../model/cluster.js'
import type { EtcdFacts, Observed } from '../model/observed.js'
import { type Finding, findingUnknown, type OptionalData } from './check.js'

/**
 * The names under which the members appear in the facts: machine names, or host:port for an
 * external etcd.
 */
export const listExpectedMembers = (cluster: Cluster): string[] =>
  cluster.etcd.external
    ? cluster.etcd.external.endpoints.map((url) => new URL(url).host)
    : etcdMachines(cluster).map((machine) => machine.name)

/** quorate does not change an external etcd, so only the user can repair it. */
export const hasExternalEtcd = (cluster: Cluster): boolean => cluster.etcd.external !== undefined

export const findMemberFacts = (observed: Observed, name: string): EtcdFacts | undefined =>
  observed.etcd.find((facts) => facts.machine === name)

export const listReachableMembers = (observed: Observed): EtcdFacts[] =>
  observed.etcd.filter((facts) => facts.reachable)

/** Returns a finding for each expected member. It is unknown if the member does not respond. */
export const inspectMembers = <Data extends OptionalData = never>(
  cluster: Cluster,
  observed: Observed,
  inspect: (facts: EtcdFacts) => Finding<Data>,
): Finding<Data>[] =>
  listExpectedMembers(cluster).map((name) => {
    const facts = findMemberFacts(observed, name)
    if (!facts) return findingUnknown(name)

    return facts.reachable
      ? inspect(facts)
      : findingUnknown(name, `does not respond (${facts.error ?? 'no reason'})`)
  })
