// Building blocks that doctor's haproxy and nginx rules share.

import type { Rule, Site, SourceFile } from '../analyzer.js'
import { confirmFirst, createEdits, joinAdditions } from '../correction.js'
import type { Mistake, Position } from '../finding.js'

/** Defines a proxy rule that checks each part of a file, such as a backend, separately. */
export const defineRuleForEach = <Part extends { file: SourceFile }>(
  proxyName: string,
  { id, ...description }: Omit<Rule, 'check'>,
  listParts: (site: Site) => readonly Part[],
  check: (part: Part, site: Site) => Mistake | undefined,
): Rule => ({
  id: `${proxyName}/${id}`,
  ...description,
  check: (site) =>
    listParts(site).flatMap((part) => {
      const mistake = check(part, site)
      return mistake
        ? [{ host: part.file.host, ...mistake, correction: joinAdditions(mistake.correction) }]
        : []
    }),
})

/** Why a proxy does not load a file. */
export interface ProxyConfigError {
  at: Position
  /** A sentence without its full stop. */
  message: string
  /** The line as it should be, or advice as a comment. */
  correction: string
  /** The first version that refuses it, if older ones do not. */
  since?: string | undefined
}

export const toConfigErrorMistake = (
  proxyName: string,
  { host }: SourceFile,
  configError: ProxyConfigError,
): Mistake => ({
  host,
  at: configError.at,
  message: `${configError.message}.`,
  consequence: configError.since
    ? `From version ${configError.since} on, ${proxyName} does not start with this file.`
    : `${proxyName} does not start with this file. If it still runs with an earlier one, its next restart fails.`,
  harm: configError.since ? undefined : 'cannot-start',
  correction: configError.correction.startsWith('#')
    ? [configError.correction]
    : createEdits(configError).replace(configError, configError.correction),
})

/** Begins a correction after which clients see the certificate of the API servers. */
export const confirmCertificateNames = confirmFirst(
  'openssl x509 -noout -ext subjectAltName -in /etc/kubernetes/pki/apiserver.crt',
  'lists the name that clients use, and that they trust the CA of the cluster',
  'they refuse to connect',
)
