import { errorAt, type FieldPath, type Finding, formatConfigPath, warningAt } from '../finding.js'
import type { Rule } from './rule.js'

const validateUrl = (text: string): string | undefined => {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (!url?.hostname) return 'not a URL'
  if (url.protocol === 'http:') return 'http is not encrypted'
  if (url.protocol !== 'https:') return 'not an https URL'
  if (url.username || url.password) {
    return 'user names and passwords are not supported, only client certificates'
  }
  if (url.pathname !== '/' || url.search || url.hash) return 'remove everything after the port'

  return /:\d+\/?$/.test(text) ? undefined : 'the port is missing'
}

const externalPath: FieldPath = ['spec', 'etcd', 'external']

export const etcdEndpoints: Rule = ({ cluster }): Finding[] => {
  const endpoints = cluster.etcd.external?.endpoints
  if (!endpoints) return []

  const findings = endpoints.flatMap((endpoint, i): Finding[] => {
    const path = [...externalPath, 'endpoints', i]
    const reason = validateUrl(endpoint)
    if (reason) {
      return [
        errorAt('invalid-etcd-endpoint', path, {
          field: formatConfigPath(path),
          found: endpoint,
          why: reason,
        }),
      ]
    }
    return endpoints.indexOf(endpoint) < i
      ? [errorAt('duplicate-etcd-endpoint', path, { found: endpoint })]
      : []
  })

  const [firstEndpoint] = endpoints
  const isSingle = endpoints.length === 1 && firstEndpoint && findings.length === 0
  return isSingle
    ? [warningAt('single-etcd-endpoint', [...externalPath, 'endpoints'], { found: firstEndpoint })]
    : findings
}

const validatePrefix = (prefix: string): string | undefined => {
  if (!prefix.startsWith('/')) return 'it must start with /'
  if (prefix.endsWith('/')) return 'it must end with a name'
  return /^[\w./-]+$/.test(prefix) ? undefined : 'letters, digits, dots, hyphens and slashes only'
}

export const etcdPrefix: Rule = ({ cluster }) => {
  const prefix = cluster.etcd.external?.prefix
  if (prefix === undefined) return []

  const reason = validatePrefix(prefix)
  if (!reason) return []

  const data = { found: prefix, why: reason, name: cluster.name }
  return [errorAt('invalid-etcd-prefix', [...externalPath, 'prefix'], data)]
}
