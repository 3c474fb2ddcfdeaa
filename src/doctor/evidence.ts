import { posix } from 'node:path'
import type { Mistake } from './finding.js'
import { nameOfKubernetes } from './keepalived/balancers.js'
import type { SourceFile } from './program.js'
import { apiProxiesIn } from './proxy/api-proxies.js'
import type { OpenSite } from './site.js'

const ofKubernetes = /kube(adm|let|ctl|-apiserver|spray)|kubernetes|k8s|k3s|k0s|rke2|talos/i
const ofOthers = /patroni|postgres|mysql|mariadb|redis|apisix|vitess|milvus|openstack/i

const directoriesOf = (path: string): string[] => {
  const directory = posix.dirname(path)
  return directory === path ? [] : [directory, ...directoriesOf(directory)]
}

/**
 * Returns whether a file serves Kubernetes. If it does not say so itself, the nearest directory
 * decides in which more files speak of Kubernetes than of other services, or the reverse. If none
 * does, a file counts that the user has named.
 */
const purposesIn = (site: OpenSite): ((file: SourceFile) => boolean) => {
  const proxies = new Set(apiProxiesIn(site).map(({ proxy }) => proxy.at.file))
  const votes = new Map<string, number>()
  const writtenFiles = new Map(
    site.files.map(({ path, text, origin }) => [origin?.path ?? path, origin?.text ?? text]),
  )

  for (const [path, text] of writtenFiles) {
    const says = (pattern: RegExp): boolean => pattern.test(path) || pattern.test(text)
    const vote = Number(says(ofKubernetes) || proxies.has(path)) - Number(says(ofOthers))
    for (const place of [path, ...directoriesOf(path), '']) {
      votes.set(place, (votes.get(place) ?? 0) + vote)
    }
  }

  return (file) => {
    if (
      proxies.has(file.path) ||
      nameOfKubernetes.test(file.text) ||
      site.examined.get(file)?.has('certificates')
    ) {
      return true
    }

    const path = file.origin?.path ?? file.path
    const vote = [path, ...directoriesOf(path), ''].map((place) => votes.get(place)).find(Boolean)
    return vote === undefined ? !file.isFound : vote > 0
  }
}

/**
 * Returns why an error in a file may be none, as a sentence. A file with which a program does not
 * start is wrong whatever it is for.
 */
export const doubtsIn = (
  site: OpenSite,
): ((mistake: Mistake, file: SourceFile) => string | undefined) => {
  const { api, hosts } = site.discovery
  const servesKubernetes = api || hosts.some(({ live }) => live) ? () => true : purposesIn(site)
  return ({ at, harm }, file) => {
    if (at && file.origin?.conditional?.has(at.line)) {
      return 'The template writes this line only in some cases.'
    }
    if (harm === 'cannot-start') return file.origin?.doubt
    return servesKubernetes(file) ? undefined : 'Nothing shows that this file serves Kubernetes.'
  }
}
