import { parse, stringify } from 'yaml'
import { anonymousAccess } from '../features/hardening/render/profile.js'
import type { Cluster } from '../model/cluster.js'
import { type ControlPlanePart, partPath } from './part.js'

const name = 'quorate-authentication.yaml'

/**
 * An API server accepts one file for anonymous requests and for all issuers of tokens. So a copy of
 * the user's gets the rule, unless it has one.
 */
export const authenticationPart = (cluster: Cluster): ControlPlanePart => {
  const anonymous = anonymousAccess(cluster)
  if (!anonymous) return {}

  const path = cluster.controlPlane?.files?.apiServer?.['authentication-config']
  // The API server reads YAML 1.1.
  const own = path === undefined ? {} : parse(cluster.localFiles?.[path] ?? '', { version: '1.1' })
  if (own?.anonymous) return {}

  const content = stringify(
    {
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'AuthenticationConfiguration',
      ...own,
      anonymous,
    },
    { version: '1.1' },
  )

  return {
    apiServer: { flags: { 'authentication-config': partPath(name) }, files: [{ name, content }] },
  }
}
