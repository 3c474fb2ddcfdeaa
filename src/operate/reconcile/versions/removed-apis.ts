import { fallBackTo } from '../../../base/trace.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { ApiResourceList } from '../../../client/kubernetes-discovery.js'
import { getVersionDetails } from '../../../config/versions.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Emit } from '../../../model/event.js'
import { type ProblemError, problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'

/**
 * Returns one problem (upgrade-removes-objects) for each resource of an API version that the new
 * version removes, if objects of it exist.
 */
export const findRemovedApiObjects = async (
  ctx: StepContext,
  to: string,
): Promise<ProblemError[]> => {
  const problems: ProblemError[] = []
  for (const api of getVersionDetails(to).removedApis) {
    const resourceList = await queryApiServer(ctx, (client) =>
      client.find<ApiResourceList>(`/apis/${api}`),
    )
    const resources =
      resourceList?.resources.filter(
        ({ name, verbs }) => !name.includes('/') && verbs.includes('list'),
      ) ?? []

    for (const { name: resource } of resources) {
      const { items } = await queryApiServer(ctx, (client) =>
        client.list(`/apis/${api}/${resource}`),
      )
      if (items.length === 0) continue

      const names = items
        .slice(0, 3)
        .map(({ metadata }) =>
          metadata.namespace ? `${metadata.namespace}/${metadata.name}` : metadata.name,
        )

      problems.push(
        problemError('upgrade-removes-objects', {
          to,
          api,
          resource,
          count: items.length,
          names: names.join(', '),
        }),
      )
    }
  }

  return problems
}

const parseLabels = (text: string): Record<string, string> => {
  const matches = [...text.matchAll(/(\w+)="([^"]*)"/g)]
  return Object.fromEntries(matches.map(([, name = '', value = '']) => [name, value]))
}

/**
 * Returns the API versions that clients have requested since the API server started, and that the
 * given minor version removes. Parses the metrics of the API server.
 */
export const parseDeprecatedRequests = (metrics: string, minor: number): string[] => {
  const samples = [...metrics.matchAll(/^apiserver_requested_deprecated_apis\{([^}]*)\} 1$/gm)]

  return samples
    .map(([, labels = '']) => parseLabels(labels))
    .filter(({ removed_release }) => removed_release === `1.${minor}`)
    .map(({ group, version, resource }) => `${resource} of ${group ? `${group}/` : ''}${version}`)
}

/**
 * Warns if clients use API versions that the new version removes. Ignores API servers that do not
 * respond.
 */
export const warnOfDeprecatedRequests = async (
  servers: Iterable<KubernetesClient>,
  minor: number,
  emit: Emit,
): Promise<void> => {
  const responses = await Promise.all(
    [...servers].map((server) =>
      server.raw('GET', '/metrics', { deadlineMs: 15_000 }).catch(fallBackTo(undefined)),
    ),
  )

  const usedApis = new Set<string>()
  for (const response of responses) {
    if (response?.status !== 200) continue
    for (const api of parseDeprecatedRequests(response.body.toString('utf8'), minor)) {
      usedApis.add(api)
    }
  }
  if (usedApis.size === 0) return

  const text = `Kubernetes 1.${minor} does not support these API versions, which clients of this cluster have used: ${[...usedApis].sort().join(', ')}`
  emit({ type: 'note', level: 'warning', text })
}
