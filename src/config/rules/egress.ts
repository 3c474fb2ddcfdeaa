// Cluster file rules for spec.registries, spec.proxy and spec.firewall.ports. Each rule lists pairs
// of [field, isInvalid && message], which `toFindings` turns into errors.

import { X509Certificate } from 'node:crypto'
import { parseAddress, parseCidr } from '../../base/ipv4.js'
import { splitPemBlocks } from '../../base/pem.js'
import { discardError } from '../../base/trace.js'
import { anyRegistry, type Registry } from '../../model/settings/egress.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../finding.js'
import { parsePortRange } from '../port-range.js'
import { findRegistry } from '../registries.js'
import type { Rule } from './rule.js'

/** Pairs of a field and its error message. The message is falsy if the field is valid. */
type FieldErrors = [field: FieldPath, reason: string | false | undefined][]

const toFindings = (
  name: 'invalid-registry' | 'invalid-proxy' | 'invalid-firewall-port',
  base: FieldPath,
  errors: FieldErrors,
): Finding[] =>
  errors.flatMap(([field, reason]) =>
    reason
      ? [
          errorAt(name, [...base, ...field], {
            field: formatConfigPath([...base, ...field]),
            why: reason,
          }),
        ]
      : [],
  )

/** Never repeats the text, which may contain a password. */
const validateUrl = (text: string, pathPattern: RegExp): string | undefined => {
  if (text.includes('@')) {
    return 'it contains a login, which would be recorded with the cluster. Use the fields username and password'
  }
  if (!/^https?:\/\//.test(text)) return 'it must begin with https:// or http://'

  const rest = /^https?:\/\/[\w.-]+(?::\d+)?(.*)$/.exec(text)?.[1]
  return rest !== undefined && pathPattern.test(rest) && URL.canParse(text)
    ? undefined
    : 'it is not the URL of a server'
}

const validateLogin = ({
  username,
  password,
}: Pick<Registry, 'username' | 'password'>): FieldErrors => [
  [['username'], username !== undefined && !password && 'a login also needs password'],
  [['password'], username === undefined && password && 'a login also needs username'],
  [
    ['username'],
    /[:\p{Cc}]/u.test(username ?? '') &&
      'HTTP allows no colon and no control character in a user name',
  ],
]

/** Returns why the content of a CA file is unusable, or undefined. */
const validateCA = (text: string): string | undefined => {
  if (text.includes('PRIVATE KEY-----')) {
    return 'the file contains a private key, which would be recorded with the cluster'
  }

  try {
    const certificates = splitPemBlocks(text, 'CERTIFICATE').map(
      (block) => new X509Certificate(block),
    )
    return certificates.length > 0 ? undefined : 'the file has no certificate in PEM format'
  } catch (error) {
    discardError(error)
    return 'a certificate in the file is damaged'
  }
}

export const registries: Rule = ({ cluster }) => {
  const validateMirror = (mirror: string): string | undefined => {
    const error = validateUrl(mirror, /^[\w./~-]*$/)
    if (error) return error

    const url = new URL(mirror)
    const mirrorRegistry = findRegistry(cluster, url)?.[1]
    const isExposed =
      url.protocol === 'http:' && mirrorRegistry?.password && !mirrorRegistry.plainHttp
    return isExposed
      ? `the login of ${url.host} would be sent without TLS. Write https://, or give that host plainHttp: true`
      : undefined
  }

  return Object.entries(cluster.registries ?? {}).flatMap(([host, registry]) => {
    const { mirrors, fallback, caFile, plainHttp, password } = registry
    const caPem = caFile && cluster.localFiles?.[caFile]
    return toFindings(
      'invalid-registry',
      ['spec', 'registries', host],
      [
        [
          [],
          host !== anyRegistry &&
            !URL.canParse(`https://${host}`) &&
            'it is not a host with a port',
        ],
        [
          [],
          /^(index|registry-1)\.docker\.io$/.test(host) &&
            'the host of Docker Hub in the names of images is docker.io',
        ],
        ...(mirrors ?? []).map((mirror, i): FieldErrors[number] => [
          ['mirrors', i],
          validateMirror(mirror),
        ]),
        [['fallback'], fallback !== undefined && !mirrors?.length && 'it needs mirrors'],
        [['caFile'], caPem && validateCA(caPem)],
        [['caFile'], caFile && plainHttp && 'a host with plainHttp has no certificate'],
        [
          ['password'],
          host === anyRegistry &&
            password &&
            'a login belongs to one host. Give that host its own entry',
        ],
        [
          ['plainHttp'],
          host === anyRegistry &&
            plainHttp &&
            'it applies to one host. Give that host its own entry',
        ],
        ...validateLogin(registry),
      ],
    )
  })
}

export const proxy: Rule = ({ cluster: { proxy, hosted } }) => {
  if (!proxy) return []

  return toFindings(
    'invalid-proxy',
    ['spec', 'proxy'],
    [
      [['url'], validateUrl(proxy.url, /^\/?$/)],
      ...validateLogin(proxy),
      [
        ['apiServer'],
        proxy.apiServer &&
          proxy.password &&
          'everybody who can read the pods of the API servers would see the password',
      ],
      [
        ['apiServer'],
        proxy.apiServer && hosted && 'a hosted control plane uses the network of its host cluster',
      ],
    ],
  )
}

export const firewallPorts: Rule = ({ cluster }) =>
  (cluster.firewall?.ports ?? []).flatMap(({ port, from = [] }, i) =>
    toFindings(
      'invalid-firewall-port',
      ['spec', 'firewall', 'ports', i],
      [
        [
          ['port'],
          !parsePortRange(typeof port === 'number' ? `${port}-${port}` : port) &&
            `${port} is not a range within 1-65535`,
        ],
        ...from.map((source, sourceIndex): FieldErrors[number] => [
          ['from', sourceIndex],
          parseAddress(source) === undefined &&
            !parseCidr(source) &&
            `"${source}" is neither an IPv4 address nor a CIDR`,
        ]),
      ],
    ),
  )
