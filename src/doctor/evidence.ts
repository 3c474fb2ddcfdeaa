// Decides whether an error may be a false positive, for example because an haproxy or etcd file
// serves something other than Kubernetes. Such a doubt downgrades the error to a warning.

import type { SourceFile } from './analyzer.js'
import { listParentDirectories } from './find-files.js'
import type { Mistake } from './finding.js'
import { isTemplate } from './formats/setting.js'
import { kubernetesNamePattern } from './keepalived/balancers.js'
import { listApiProxies } from './proxy/api-proxies.js'
import type { OpenSite } from './site.js'

const kubernetesKeywords = /kube(adm|let|ctl|-apiserver|spray)|kubernetes|k8s|k3s|k0s|rke2|talos/i
const otherServiceKeywords =
  /patroni|postgres|mysql|mariadb|redis(?!patch)|apisix|vitess|milvus|openstack/i

/**
 * Returns a predicate for whether a file belongs to a Kubernetes setup. If the file itself does not
 * show that, its neighbours vote: the nearest directory with a majority for Kubernetes or for other
 * services decides. Without a majority, only files that the user named explicitly count.
 */
const createPurposeClassifier = (site: OpenSite): ((file: SourceFile) => boolean) => {
  const proxyFiles = new Set(
    listApiProxies(site).flatMap(({ file, proxy }) => [proxy.at.file, file.origin?.path]),
  )
  const votes = new Map<string, number>()
  const originalFiles = new Map(
    site.files.map(({ path, text, origin }) => [origin?.path ?? path, origin?.text ?? text]),
  )

  for (const [path, text] of originalFiles) {
    const mentions = (pattern: RegExp): boolean => pattern.test(path) || pattern.test(text)
    const vote =
      Number(mentions(kubernetesKeywords) || proxyFiles.has(path)) -
      Number(mentions(otherServiceKeywords))
    for (const scope of [path, ...listParentDirectories(path), '']) {
      votes.set(scope, (votes.get(scope) ?? 0) + vote)
    }
  }

  return (file) => {
    if (
      proxyFiles.has(file.path) ||
      kubernetesNamePattern.test(file.text) ||
      site.examined.get(file)?.has('certificates')
    ) {
      return true
    }

    const path = file.origin?.path ?? file.path
    const vote = [path, ...listParentDirectories(path), '']
      .map((scope) => votes.get(scope))
      .find(Boolean)
    return vote === undefined ? !file.isFound : vote > 0
  }
}

/**
 * Returns a function that explains, in a sentence, why an error may be a false positive. A file
 * that prevents a component from starting is wrong whatever its purpose.
 */
export const createDoubtFinder = (
  site: OpenSite,
): ((mistake: Mistake, file: SourceFile) => string | undefined) => {
  const { api, hosts } = site.discovery
  const servesKubernetes =
    api || hosts.some(({ live }) => live) ? () => true : createPurposeClassifier(site)
  return ({ at, harm }, file) => {
    if (at && file.origin?.conditional?.has(at.line)) {
      return 'The template writes this line only in some cases.'
    }
    if (file.origin?.isEditedLater) return 'A later task changes this file.'
    if (
      harm === 'cannot-start' &&
      file.origin?.isFromAnsible &&
      !file.host &&
      isTemplate(file.origin)
    ) {
      return 'The variables of an inventory can produce another text.'
    }
    if (harm === 'cannot-start') return file.origin?.doubt
    return servesKubernetes(file) ? undefined : 'Nothing shows that this file serves Kubernetes.'
  }
}
