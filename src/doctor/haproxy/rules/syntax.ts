import type { Rule } from '../../analyzer.js'
import { toConfigErrorMistake } from '../../proxy/rule.js'
import { haproxyReader } from '../parse.js'

const defineSyntaxRule = (rule: Omit<Rule, 'check'>, dependsOnVersion: boolean): Rule => ({
  ...rule,
  check: (site) =>
    site
      .read(haproxyReader)
      .flatMap(({ file, config }) =>
        config.refusals
          .filter(({ since }) => (since !== undefined) === dependsOnVersion)
          .map((refusal) => toConfigErrorMistake('haproxy', file, refusal)),
      ),
})

export const syntaxRules = [
  defineSyntaxRule(
    {
      id: 'haproxy/broken',
      title: 'haproxy refuses the file',
      explanation:
        'The rule checks quoting, the keywords of proxies, times, addresses, the options of servers and the references between sections. ' +
        '`haproxy -c -f FILE` on the balancer checks the rest, such as certificates and ACLs.',
    },
    false,
  ),
  defineSyntaxRule(
    {
      id: 'haproxy/outdated',
      title: 'Current versions of haproxy refuse the file',
      explanation:
        'The file works only with an old haproxy. An upgrade of the operating system then stops the balancer.',
    },
    true,
  ),
]
