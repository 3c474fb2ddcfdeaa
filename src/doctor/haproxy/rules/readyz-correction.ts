// Builds the suggested fix that makes haproxy check /readyz. It depends on whether the API servers
// accept anonymous requests, because a rejected check would mark all of them as down.

import type { Site } from '../../analyzer.js'
import { createEdits, type Located } from '../../correction.js'
import {
  type AnonymousRefusal,
  confirmReadyz,
  findAnonymousRefusal,
} from '../../kubernetes/anonymous-auth.js'
import type { ApiBackend } from '../api-backends.js'
import { getInheritanceChain, type Line, type Section } from '../config.js'
import { getHealthCheck, selectsCheck } from '../health-check.js'
import { listBackendServers, type Server } from '../servers.js'
import { suggestRemovingOptions } from './backend-rule.js'

/**
 * Finds evidence that a backend's servers reject anonymous requests for a path. A check that
 * expects status 401 counts as evidence.
 */
export const findBackendRefusal = (
  site: Site,
  { section, frontends, servers, checks }: ApiBackend,
  path?: string,
): AnonymousRefusal | undefined => {
  const names = [section, ...frontends, ...servers].map(({ name }) => name)
  const expects401 = [...checks.values()].some((check) =>
    /^r?status \^?401\$?$/.test(check?.expect?.words.slice(2).join(' ') ?? ''),
  )

  return (
    findAnonymousRefusal(site, { names, addresses: servers.map(({ address }) => address) }, path) ??
    (expects401
      ? { reason: 'The check expects that anonymous requests are refused', isCertain: false }
      : undefined)
  )
}

const certificatePath = '/etc/haproxy/readyz.pem'

const allowReadyzAdvice =
  'allow anonymous requests for /readyz in the AuthenticationConfiguration of the API servers'

/**
 * Explains how to get the check authorized. `crt` is only mentioned here instead of being added,
 * because haproxy does not start while its file is missing.
 */
const describePreparation = (refusal: AnonymousRefusal, offersCertificate: boolean): string[] => [
  `# ${refusal.reason}. First confirm that \`curl -k https://SERVER:6443/readyz\` gets status 401.`,
  offersCertificate
    ? `# Then save a client certificate of a user without rights, and its key, as ${certificatePath}, and add \`crt ${certificatePath}\` to default-server below. Or, after this change, ${allowReadyzAdvice}.`
    : `# After this change, ${allowReadyzAdvice}. Do not add crt: with ssl, all clients would get that identity.`,
  '# Until then, the check notices a server that hangs, but not the loss of etcd. Keep 401 in the pattern, so that a refused check never stops the API.',
]

const isRequest = ({ words }: Line): boolean =>
  (words[0] === 'option' && words[1] === 'httpchk') ||
  (words[0] === 'http-check' && words[1] === 'send')

const isCheckedElsewhere = (section: Section, server: Server): boolean => {
  const needsCheckPort = server.portText === undefined && server.options.has('port')
  return needsCheckPort || getHealthCheck(section, server)?.isDirect === false
}

const verifiesCertificate = ({ options }: Server): boolean =>
  options.has('ca-file') && options.get('verify')?.value !== 'none'

/**
 * Builds a correction that replaces a section's health check with a request for /readyz, keeping
 * any credentials.
 */
export const buildReadyzCorrection = (
  findingLine: Located,
  section: Section,
  refusal: AnonymousRefusal | undefined,
): string[] => {
  const indirectServer = listBackendServers(section).find((server) =>
    isCheckedElsewhere(section, server),
  )
  if (indirectServer) {
    return [
      `# Give every server a check of its readiness. Keep the port and address at which ${indirectServer.name} is checked.`,
    ]
  }

  const edits = createEdits(findingLine)
  const allServersHave = (option: string): boolean =>
    listBackendServers(section).every(({ options }) => options.has(option))

  const tokenLine = getInheritanceChain(section)
    .flatMap(({ lines }) => lines)
    .findLast((line) => isRequest(line) && /authorization/i.test(line.words.join(' ')))

  // Omit `verify none` if any server is verified, because the default would apply to it too.
  const verifiedServer = listBackendServers(section).find(verifiesCertificate)
  const tlsLine = `default-server check check-ssl${verifiedServer || allServersHave('ca-file') ? '' : ' verify none'}`
  const cleanup = [
    ...(verifiedServer && !allServersHave('ca-file')
      ? [
          `# Give every server the ca-file of ${verifiedServer.name}. Otherwise haproxy does not start.`,
        ]
      : []),
    ...section.lines
      .filter(
        (line) =>
          (selectsCheck(line.words) || /^(http|tcp)-check$/.test(line.words[0] ?? '')) &&
          !(tokenLine && isRequest(line)),
      )
      .flatMap(edits.remove),
    ...suggestRemovingOptions(findingLine, section, ['no-check', 'no-check-ssl', 'port', 'addr']),
  ]

  const addReadyzCheck = (expectation: string, defaultServerLine: string): string[] => [
    ...edits.addAfter(
      section,
      'option httpchk GET /readyz',
      `http-check expect ${expectation}`,
      defaultServerLine,
    ),
    ...cleanup,
  ]

  if (tokenLine) {
    return [
      `# First confirm that the token in line ${tokenLine.at.line} is valid, and make that line request GET /readyz. Otherwise these lines stop the API.`,
      ...edits.addAfter(section, tlsLine),
      ...cleanup,
    ]
  }

  if (allServersHave('crt')) {
    return [
      '# First confirm that `curl -k --cert CRT https://SERVER:6443/readyz` prints ok for each server. With status 401, these lines stop the API.',
      ...addReadyzCheck('status 200', tlsLine),
    ]
  }

  if (!refusal) {
    return [confirmReadyz('haproxy/no-readiness'), ...addReadyzCheck('status 200', tlsLine)]
  }

  const offersCertificate = !listBackendServers(section).some(({ options }) => options.has('ssl'))
  return [
    ...describePreparation(refusal, offersCertificate),
    ...addReadyzCheck('rstatus 200|401', tlsLine),
  ]
}
