import { errorAt, type FieldPath } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

/** `${NAME}`, `$NAME`, `{{ name }}` or `<name>`. The name of a computer's account can end with `$`. */
const placeholderPattern = /\$[{(\w]|\{\{|^<.*>$/

/** ssh accepts any text as the name of a user, and would only report a failed login. */
export const sshUsers: Rule = ({ wire: { spec } }) => {
  const users: [FieldPath, string | undefined][] = [
    [['spec', 'ssh', 'user'], spec.ssh?.user],
    ...spec.machines.map(({ ssh }, i): [FieldPath, string | undefined] => [
      machinePath(i, 'ssh', 'user'),
      ssh?.user,
    ]),
  ]

  return users
    .filter(([, user = '']) => placeholderPattern.test(user))
    .map(([path]) =>
      errorAt('pasted-text', path, {
        found: 'a variable or a placeholder, which quorate does not expand',
        fix: 'write the name of the user, or omit the field for that of your ssh_config',
      }),
    )
}
