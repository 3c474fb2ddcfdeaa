import type { Mistake, Outage } from '../../finding.js'
import { editsOf, type Located } from '../../proxy/correction.js'
import { hasPlaceholder } from '../../proxy/placeholder.js'
import type { ApiBackend } from '../api-backends.js'
import { type Line, ownLines, type Section } from '../config.js'
import { type HealthCheck, selectsCheck } from '../health-check.js'
import { serversOf } from '../servers.js'
import { backendRule, withoutOptions } from './backend-rule.js'

/** Replaces the check of a section with a request for /readyz. */
const askReadyz = (home: Located, section: Section): string[] => {
  const edits = editsOf(home)
  const verifies = serversOf(section).every(({ options }) => options.has('ca-file'))
  return [
    ...edits.addAfter(
      section,
      'option httpchk GET /readyz',
      'http-check expect status 200',
      `default-server check check-ssl${verifies ? '' : ' verify none'}`,
    ),
    ...section.lines.filter(({ words }) => selectsCheck(words) || /^(http|tcp)-check$/.test(words[0] ?? '')).flatMap(edits.remove),
    ...withoutOptions(home, section, ['no-check', 'no-check-ssl', 'port', 'addr']),
  ]
}

/** Only a check that needs a response notices a frozen process. None of them notices the loss of etcd. */
const staysInUse = (kind: HealthCheck['kind'] | undefined): Pick<Mistake, 'consequence' | 'outages'> => {
  const isBlind = kind === undefined || kind === 'connect'
  const faults = ['apiserver-etcd-cut', 'etcd-follower-freeze', 'etcd-leader-freeze']
  if (isBlind) faults.unshift('apiserver-freeze')
  if (kind === undefined) faults.push('control-plane-power')
  return {
    consequence:
      `If an API server ${isBlind ? 'hangs or ' : ''}loses its etcd, it keeps its share of the connections, ` +
      'and their requests fail until somebody repairs it.',
    outages: faults.map((fault): Outage => ({ fault, span: 'until repaired' })),
  }
}

const checksOf = ({ checks }: ApiBackend): HealthCheck[] => [...checks.values()].filter((check) => check !== undefined)

const asksNothing = ({ kind, isDirect }: HealthCheck): boolean => isDirect && kind !== 'http' && kind !== 'custom'

const overriddenLine = (check: HealthCheck): Line | undefined =>
  asksNothing(check) ? ownLines(check.section, 'option', 'httpchk').at(-1) : undefined

/** A check that expects a refusal, or any status, learns nothing about the state of the server. */
const acceptsErrors = ({ expect }: HealthCheck): boolean => {
  const [match, pattern = ''] = expect?.words.slice(-2) ?? []
  return (
    !expect?.words.includes('!') && /^r?status$/.test(match ?? '') && !hasPlaceholder(pattern) && /^[\^(]*4|[,|(-][45]\d\d/.test(pattern)
  )
}

const isBlind = (check: HealthCheck): boolean =>
  check.kind === 'http' &&
  check.isDirect &&
  acceptsErrors(check) &&
  (!check.usesTls || !/200|\^?\(?2/.test(check.expect?.words.at(-1) ?? ''))

const what = { connect: 'that the port is open', hello: 'that the server answers a TLS hello', handshake: 'the TLS handshake' }

const noReadiness = backendRule(
  {
    id: 'no-readiness',
    title: 'haproxy does not ask whether an API server is ready',
    explanation:
      'An API server accepts connections while it starts, hangs or has no etcd. Only a request for /readyz shows that it can serve. ' +
      'Everybody may request that path, unless the API server runs with --anonymous-auth=false; then allow the path in its ' +
      'AuthenticationConfiguration. `verify none` applies to the check only: clients still verify the API server themselves.',
  },
  (backend) => {
    const { section, servers, checks } = backend
    const unchecked = servers.find(
      (server) =>
        !checks.get(server) &&
        !server.options.has('backup') &&
        !server.options.has('track') &&
        !server.line.words.slice(3).some(hasPlaceholder),
    )
    if (unchecked && checksOf(backend).every((check) => !overriddenLine(check))) {
      const { line } = unchecked
      return {
        at: line.at,
        message: `The server ${unchecked.name} has no health check.`,
        ...staysInUse(undefined),
        correction: askReadyz(line, section),
      }
    }
    const check = checksOf(backend).find((one) => (asksNothing(one) && !overriddenLine(one)) || isBlind(one))
    if (!check) return undefined
    const own = check.kind === 'http' ? check.expect : check.option
    const home = own && check.section.lines.includes(own) ? own : check.server.line
    const tested = check.kind === 'http' || check.kind === 'custom' ? 'that the server refuses a request' : what[check.kind]
    return {
      at: home.at,
      message: `The health check of ${section.name} tests only ${tested}, not that the API server is ready.`,
      ...staysInUse(check.kind),
      correction: askReadyz(home, check.section),
    }
  },
)

const checkOverridden = backendRule(
  {
    id: 'check-overridden',
    title: 'A later option replaces the readiness check of haproxy',
    explanation:
      'A backend has one kind of health check, and the last option wins. After `option ssl-hello-chk` or `option tcp-check`, haproxy ' +
      'never sends the request of `option httpchk`. For TLS, the request needs `check-ssl` instead.',
  },
  (backend) => {
    const check = checksOf(backend).find(overriddenLine)
    if (!check?.option) return undefined
    return {
      at: check.option.at,
      message: `option ${check.option.words[1]} replaces option httpchk of line ${overriddenLine(check)?.at.line}, so nothing tests that the API server is ready.`,
      ...staysInUse(check.kind),
      correction: askReadyz(check.option, check.section),
    }
  },
)

/** Why the API server refuses the request of a check. Anonymous users may only GET a few paths (system:public-info-viewer). */
const refusalOf = (check: HealthCheck): string | undefined => {
  if (check.kind !== 'http' || !check.isDirect || acceptsErrors(check) || check.expect?.words.includes('!')) return undefined
  if (check.server.line.words.slice(3).some(hasPlaceholder) || hasPlaceholder(`${check.method} ${check.path}`)) return undefined
  if (!check.usesTls) return 'sends plain HTTP to a TLS port, which responds with status 400'
  if (check.authenticates || (check.method === 'GET' && check.path !== '/')) return undefined
  return `sends ${check.method} ${check.path} without credentials, which the API server refuses with status 403`
}

const checkFails = backendRule(
  {
    id: 'check-fails',
    title: 'The health check of haproxy can never succeed',
    explanation:
      'The API server speaks only TLS, so `option httpchk` needs `check-ssl` on the servers. Without credentials, it allows only GET, and ' +
      'only for a few paths such as /readyz. The default request of haproxy is OPTIONS /.',
  },
  (backend) => {
    const check = checksOf(backend).find(refusalOf)
    if (!check) return undefined
    const home = check.usesTls ? (check.request ?? check.server.line) : check.server.line
    return {
      at: home.at,
      message: `The check that ${check.server.name} is ready ${refusalOf(check)}.`,
      consequence: 'haproxy marks the healthy server as down, and refuses all clients if no other server is left.',
      harm: 'cuts-normal-use',
      correction: askReadyz(home, check.section),
    }
  },
)

const healthz = backendRule(
  {
    id: 'healthz',
    title: 'haproxy checks another path than /readyz',
    explanation:
      'During --shutdown-delay-duration, an API server fails /readyz and still serves, so that balancers stop using it in time. /healthz ' +
      'and /livez succeed until the port closes. /version succeeds even without etcd.',
  },
  (backend) => {
    const check = checksOf(backend).find(({ path = '' }) => /^\/(healthz|livez|version)\b/.test(path))
    if (!check?.request || !check.isDirect || refusalOf(check) || isBlind(check)) return undefined
    const { request } = check
    const path = check.path?.split('?', 1)[0] ?? ''
    const edits = editsOf(request)
    // Only the path is repeated: the rest of the line can hold a token.
    const correction = check.authenticates
      ? [`# In line ${request.at.line}, replace ${path} with /readyz.`]
      : check.section.lines.includes(request)
        ? edits.replace(request, request.raw.join(' ').replace(path, '/readyz'))
        : askReadyz(request, check.section)
    const ignoresEtcd = /^\/(version|\w+\/ping)/.test(path)
    return {
      at: request.at,
      message: `The health check asks ${path}, not /readyz.`,
      ...(ignoresEtcd
        ? staysInUse('http')
        : {
            consequence: 'An API server that is stopping gets new connections until its port closes, so a planned restart fails requests.',
          }),
      correction,
    }
  },
)

export const readinessRules = [noReadiness, checkOverridden, checkFails, healthz]
