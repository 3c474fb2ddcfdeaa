import { listUserApiServerFlags } from '../../features/hardening/model.js'
import { errorAt, type Finding, formatConfigPath, warningAt } from '../finding.js'
import type { Rule } from './rule.js'

/** What validateURL of k8s.io/apiserver accepts. */
export const issuerPattern = /^https:\/\/[^/@?#]+(\/[^?#]*)?\??#?$/i

export const issuerRule =
  'the API server will not start: write the issuer as an https:// URL without login, query and fragment'

/** Flags that do not fit together are only a warning, because a patch can add or remove one. */
export const oidcFlags: Rule = ({ cluster }) => {
  const flags = cluster.extraArgs?.apiServer ?? {}

  const reportUnusable = (report: typeof errorAt, flag: string, reason: string): Finding[] => {
    const path = ['spec', 'controlPlane', 'extraArgs', 'apiServer', flag]
    return [
      report('unusable-control-plane-setting', path, { field: formatConfigPath(path), reason }),
    ]
  }

  const firstOidcFlag = Object.keys(flags).find((flag) => flag.startsWith('oidc-'))
  if (!firstOidcFlag) return []

  const issuer = flags['oidc-issuer-url']
  if (issuer && !issuerPattern.test(issuer)) {
    return reportUnusable(errorAt, 'oidc-issuer-url', issuerRule)
  }
  if (listUserApiServerFlags(cluster).includes('authentication-config')) {
    return reportUnusable(
      warningAt,
      firstOidcFlag,
      'the API server will not start with both oidc flags and authentication-config: keep one of the two',
    )
  }

  if (issuer && flags['oidc-client-id']) return []

  return reportUnusable(
    warningAt,
    firstOidcFlag,
    'the API server will not start: set both oidc-issuer-url and oidc-client-id',
  )
}
