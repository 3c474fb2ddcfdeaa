import { editsOf } from '../../correction.js'
import type { Mistake, Outage } from '../../finding.js'
import { confirmReadyz } from '../../kubernetes/anonymous.js'
import type { Site } from '../../program.js'
import { hasPlaceholder } from '../../proxy/placeholder.js'
import type { ApiBackend } from '../api-backends.js'
import { type Line, ownLines } from '../config.js'
import type { HealthCheck } from '../health-check.js'
import { queryReadyz, refusalBy } from './ask-readyz.js'
import { backendRule } from './backend-rule.js'

/**
 * Only a check that needs a response notices a frozen process. None of them notices the loss of
 * etcd.
 */
const staysInUse = (
  kind: HealthCheck['kind'] | undefined,
): Pick<Mistake, 'consequence' | 'outages'> => {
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

const checksOf = ({ checks }: ApiBackend): HealthCheck[] =>
  [...checks.values()].filter((check) => check !== undefined)

const asksNothing = ({ kind, isDirect }: HealthCheck): boolean =>
  isDirect && kind !== 'http' && kind !== 'custom'

const overriddenLine = (check: HealthCheck): Line | undefined =>
  asksNothing(check) ? ownLines(check.section, 'option', 'httpchk').at(-1) : undefined

/** A check that expects a refusal, or any status, learns nothing about the state of the server. */
const acceptsErrors = ({ expect }: HealthCheck): boolean => {
  const [match, pattern = ''] = expect?.words.slice(-2) ?? []
  return (
    !expect?.words.includes('!') &&
    /^r?status$/.test(match ?? '') &&
    !hasPlaceholder(pattern) &&
    /^[\^(]*4|[,|(-][45]\d\d/.test(pattern)
  )
}

const isBlind = (check: HealthCheck, isRefused: boolean): boolean =>
  check.kind === 'http' &&
  check.isDirect &&
  acceptsErrors(check) &&
  (!check.usesTls ||
    (isRefused && !check.authenticates) ||
    !/200|\^?\(?2/.test(check.expect?.words.at(-1) ?? ''))

const what = {
  connect: 'that the port is open',
  hello: 'that the server answers a TLS hello',
  handshake: 'the TLS handshake',
}

const noReadiness = backendRule(
  {
    id: 'no-readiness',
    title: 'haproxy does not ask whether an API server is ready',
    explanation:
      'An API server accepts connections while it starts, hangs or has no etcd. Only a request for /readyz shows that it can serve. ' +
      '`verify none` applies to the check only: clients still verify the API server themselves. k3s, RKE2, k0s, Talos and any API server ' +
      'with --anonymous-auth=false respond to an anonymous check with status 401, and `http-check expect status 200` then stops the API. ' +
      'There, write `http-check expect rstatus 200|401` first. Then give the check a client certificate with `crt`, unless the servers have ' +
      '`ssl`, or allow /readyz under `anonymous.conditions` of an AuthenticationConfiguration, which replaces the flag. The user of the ' +
      'certificate needs no role; a CertificateSigningRequest for the signer kubernetes.io/kube-apiserver-client issues it. If flags, ' +
      'names or ports show such a cluster, a check that does not ask is only a warning.',
  },
  (backend, site) => {
    const { section, servers, checks } = backend
    const refusal = refusalBy(site, backend)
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
        correction: queryReadyz(line, section, refusal),
      }
    }

    const check = checksOf(backend).find(
      (candidate) =>
        (asksNothing(candidate) && !overriddenLine(candidate)) ||
        isBlind(candidate, refusalBy(site, backend, candidate.path) !== undefined),
    )
    if (!check) return undefined

    const own = check.kind === 'http' ? check.expect : check.option
    const home = own && check.section.lines.includes(own) ? own : check.server.line
    const tested =
      check.kind === 'http' || check.kind === 'custom'
        ? 'that the server refuses a request'
        : what[check.kind]

    return {
      at: home.at,
      message: `The health check of ${section.name} tests only ${tested}, not that the API server is ready.`,
      ...staysInUse(check.kind),
      // These distributions document such a check, because a better one needs credentials.
      severity: refusal && 'warning',
      correction: queryReadyz(home, check.section, refusal),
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
  (backend, site) => {
    const check = checksOf(backend).find(overriddenLine)
    if (!check?.option) return undefined

    return {
      at: check.option.at,
      message: `option ${check.option.words[1]} replaces option httpchk of line ${overriddenLine(check)?.at.line}, so nothing tests that the API server is ready.`,
      ...staysInUse(check.kind),
      correction: queryReadyz(check.option, check.section, refusalBy(site, backend)),
    }
  },
)

/**
 * Why the API server refuses the request of a check. Anonymous users may only GET a few paths
 * (system:public-info-viewer), and none if `refusalBy` finds a reason.
 */
const failureOf = (
  site: Site,
  backend: ApiBackend,
  check: HealthCheck,
): { why: string; isCertain: boolean } | undefined => {
  if (
    check.kind !== 'http' ||
    !check.isDirect ||
    acceptsErrors(check) ||
    check.expect?.words.includes('!')
  ) {
    return undefined
  }

  if (
    check.server.line.words.slice(3).some(hasPlaceholder) ||
    hasPlaceholder(`${check.method} ${check.path}`)
  ) {
    return undefined
  }

  if (!check.usesTls) {
    return {
      why: 'sends plain HTTP to a TLS port, which responds with status 400',
      isCertain: true,
    }
  }

  if (check.authenticates) return undefined

  const refusal = refusalBy(site, backend, check.path)
  const sends = `sends ${check.method} ${check.path} without credentials`
  if (check.method !== 'GET' || check.path === '/') {
    return {
      why: `${sends}, which the API server refuses with status ${refusal ? 401 : 403}`,
      isCertain: true,
    }
  }

  // Another pattern can match the refusal.
  if (
    !refusal ||
    !/^(|r?status \W*2\S*|r?string \W*ok\W*)$/.test(check.expect?.words.slice(2).join(' ') ?? '')
  ) {
    return undefined
  }

  return {
    why: `${sends}, and ${refusal.isCertain ? 'gets' : 'probably gets'} status 401. ${refusal.reason}`,
    isCertain: refusal.isCertain,
  }
}

const checkFails = backendRule(
  {
    id: 'check-fails',
    title: 'The health check of haproxy can never succeed',
    explanation:
      'The API server speaks only TLS, so `option httpchk` needs `check-ssl` on the servers. Without credentials, it allows only GET, and ' +
      'only for a few paths such as /readyz. The default request of haproxy is OPTIONS /. With --anonymous-auth=false, or an ' +
      'AuthenticationConfiguration whose conditions lack the path, every anonymous check gets status 401. This is only a warning if ' +
      'nothing but names or ports point to k3s, RKE2, k0s or Talos, where that is the default.',
  },
  (backend, site) => {
    const check = checksOf(backend).find((candidate) => failureOf(site, backend, candidate))
    const failure = check && failureOf(site, backend, check)
    if (!check || !failure) return undefined

    const home = check.usesTls ? (check.request ?? check.server.line) : check.server.line
    return {
      at: home.at,
      message: `The check that ${check.server.name} is ready ${failure.why}.`,
      consequence:
        'haproxy marks the healthy server as down, and refuses all clients if no other server is left.',
      harm: failure.isCertain ? 'cuts-normal-use' : undefined,
      correction: queryReadyz(home, check.section, refusalBy(site, backend)),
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
  (backend, site) => {
    const check = checksOf(backend).find(({ path = '' }) =>
      /^\/(healthz|livez|version)\b/.test(path),
    )
    if (!check?.request || !check.isDirect || failureOf(site, backend, check)) return undefined
    if (isBlind(check, refusalBy(site, backend, check.path) !== undefined)) return undefined

    const refusal = refusalBy(site, backend)
    const { request } = check
    const path = check.path?.split('?', 1)[0] ?? ''
    const edits = editsOf(request)

    // Only the path is repeated: the rest of the line can hold a token.
    const correction = check.authenticates
      ? [
          `# In line ${request.at.line}, replace ${path} with /readyz. Every user who may read the one may read the other.`,
        ]
      : check.section.lines.includes(request) && !refusal
        ? [
            confirmReadyz('haproxy/no-readiness'),
            ...edits.replace(request, request.raw.join(' ').replace(path, '/readyz')),
          ]
        : queryReadyz(request, check.section, refusal)

    const ignoresEtcd = /^\/(version|\w+\/ping)/.test(path)
    return {
      at: request.at,
      message: `The health check asks ${path}, not /readyz.`,
      ...(ignoresEtcd
        ? staysInUse('http')
        : {
            consequence:
              'An API server that is stopping gets new connections until its port closes, so a planned restart fails requests.',
          }),
      correction,
    }
  },
)

export const readinessRules = [noReadiness, checkOverridden, checkFails, healthz]
