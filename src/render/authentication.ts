import { parse } from 'yaml'
import { formatYaml } from '../base/format-yaml.js'
import { anonymousAccess } from '../features/hardening/render/profile.js'
import type { Cluster } from '../model/cluster.js'
import { type ControlPlanePart, partPath } from './part.js'

const name = 'quorate-authentication.yaml'

/**
 * Restricts anonymous requests. The API server accepts only one file for that and for all token
 * issuers, so the rule is added to a copy of the user's file, unless that has its own.
 */
export const authenticationPart = (cluster: Cluster): ControlPlanePart => {
  const anonymous = anonymousAccess(cluster)
  if (!anonymous) return {}

  const path = cluster.controlPlane?.files?.apiServer?.['authentication-config']
  // The API server reads YAML 1.1.
  const userConfig =
    path === undefined ? {} : parse(cluster.localFiles?.[path] ?? '', { version: '1.1' })
  if (userConfig?.anonymous) return {}

  const content = formatYaml(
    {
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'AuthenticationConfiguration',
      ...userConfig,
      anonymous,
    },
    { version: '1.1' },
  )

  return {
    apiServer: { flags: { 'authentication-config': partPath(name) }, files: [{ name, content }] },
  }
}
