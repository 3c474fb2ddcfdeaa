// Cluster file rules for the DNS names of the API endpoint.

import { isIPv4 } from 'node:net'
import { hasVirtualIp } from '../../model/cluster.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../finding.js'
import { formatEndpointFields } from '../other-tools.js'
import { noFreeAddressHint } from './endpoint.js'
import { explainInvalidDnsName, toDnsName } from './names.js'
import type { Rule } from './rule.js'

const endpointPath: FieldPath = ['spec', 'endpoint']

const reportInvalid = (path: FieldPath, value: string, reason: string, hint: string): Finding[] => [
  errorAt('invalid-endpoint-name', path, {
    field: formatConfigPath(path),
    found: value,
    why: reason,
    what: hint,
  }),
]

/**
 * Rejects a name that ends in a number, because clients would parse it as an IP address. For a
 * pasted URL, suggests its host. `name` is `value` without a wildcard prefix.
 */
const validateName = (path: FieldPath, value: string, name = value): Finding[] => {
  if (/(^|\.)\d+$/.test(name)) {
    return reportInvalid(
      path,
      value,
      'it ends in a number',
      'write a DNS name, such as api.example.org',
    )
  }
  if (/^[0-9a-f:]*:[0-9a-f]*:[0-9a-f:]*$/i.test(name)) {
    return reportInvalid(path, value, 'IPv6 is not supported', 'write a DNS name')
  }

  const reason = explainInvalidDnsName(name)
  const host = name.replace(/^.*@|^\w+:\/\/|[:/].*$/g, '')
  return reason
    ? reportInvalid(path, value, reason, `write ${toDnsName(host, 'api.example.org')}`)
    : []
}

export const endpointName: Rule = ({ cluster: { endpoint } }) => {
  const path = [...endpointPath, 'name']
  if (endpoint.name === undefined) return []

  const fields = endpoint.name.includes(':') && formatEndpointFields(endpoint.name)
  if (fields) {
    return reportInvalid(
      path,
      endpoint.name,
      'a name has neither a scheme nor a port',
      `write ${fields}`,
    )
  }
  if (!isIPv4(endpoint.name)) return validateName(path, endpoint.name)

  return reportInvalid(
    path,
    endpoint.name,
    'it is an address',
    'write it as spec.endpoint.address, or in spec.endpoint.extraNames',
  )
}

export const extraNames: Rule = ({ cluster: { endpoint } }) =>
  (endpoint.extraNames ?? []).flatMap((value, i) =>
    isIPv4(value)
      ? []
      : validateName([...endpointPath, 'extraNames', i], value, value.replace(/^\*\./, '')),
  )

export const endpointHasAddress: Rule = ({ cluster, wire: { spec } }) => {
  if (spec.endpoint.address !== undefined) return []

  const reportMissing = (reason: string, hint: string): Finding[] => [
    {
      ...errorAt('endpoint-needs-address', endpointPath, { why: reason, what: hint }),
      atKey: true,
    },
  ]

  const about = `The virtual IP, or the address of your own balancer. For one that has only a DNS name, set spec.endpoint.name. ${noFreeAddressHint}.`
  if (spec.endpoint.name === undefined) {
    return [
      {
        ...errorAt('missing-field', [...endpointPath, 'address'], {
          field: 'spec.endpoint.address',
          about,
        }),
        atKey: true,
      },
    ]
  }

  if (spec.controlPlane?.hosted) {
    return reportMissing('for the nodes of a hosted control plane', 'set spec.endpoint.address')
  }
  if (!hasVirtualIp(cluster)) return []

  return reportMissing(
    `for the virtual IP of ${cluster.balancer}`,
    `set spec.endpoint.address to a free address, or spec.balancer to external if the name leads to your own load balancer. ${noFreeAddressHint}`,
  )
}
