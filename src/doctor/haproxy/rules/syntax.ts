import type { Rule } from '../../program.js'
import { editsOf } from '../../proxy/correction.js'
import type { Refusal } from '../config.js'
import { haproxyReader } from '../parse.js'

const correctionOf = (refusal: Refusal): string[] =>
  refusal.correction.startsWith('#') ? [refusal.correction] : editsOf(refusal).replace(refusal, refusal.correction)

const refusals = (rule: Omit<Rule, 'check'>, dependsOnVersion: boolean): Rule => ({
  ...rule,
  check: (site) =>
    site.read(haproxyReader).flatMap(({ file, config }) =>
      config.refusals
        .filter(({ since }) => (since !== undefined) === dependsOnVersion)
        .map((refusal) => ({
          host: file.host,
          at: refusal.at,
          message: `${refusal.message}.`,
          consequence: dependsOnVersion
            ? `From version ${refusal.since} on, haproxy does not start with this file.`
            : 'haproxy does not start with this file. If it still runs with an earlier one, its next restart fails.',
          harm: dependsOnVersion ? undefined : ('cannot-start' as const),
          correction: correctionOf(refusal),
        })),
    ),
})

export const syntaxRules = [
  refusals(
    {
      id: 'haproxy/broken',
      title: 'haproxy refuses the file',
      explanation:
        'The rule checks quoting, the keywords of proxies, times, addresses, the options of servers and the references between sections. ' +
        '`haproxy -c -f FILE` on the balancer checks the rest, such as certificates and ACLs.',
    },
    false,
  ),
  refusals(
    {
      id: 'haproxy/outdated',
      title: 'Current versions of haproxy refuse the file',
      explanation: 'The file works only with an old haproxy. An upgrade of the operating system then stops the balancer.',
    },
    true,
  ),
]
