// One task of a playbook: its module and arguments, and how often it runs on a host.

import type { SourceFile } from '../analyzer.js'
import type { Renderer } from '../jinja/render.js'
import { findUnknownName, isTruthy, type Mapping, unknown, type Value } from '../jinja/values.js'
import type { LookUp } from './variables.js'
import { asList, asMapping, findLineRange, type LineRange } from './yaml.js'

export interface Task {
  file: SourceFile
  /** All its keywords, such as `when`. */
  definition: Mapping
  /** Without its collection: `template` for `ansible.builtin.template`. */
  module: string
  /** A free-form argument, such as a command, has the name `_raw_params`, as in Ansible. */
  args: Mapping
  locateArgument(name: string): LineRange
}

export const freeForm = '_raw_params'

const keywordPattern =
  /^(name|args|vars|tags|when|\w+_when|loop\w*|with_\w+|become\w*|sudo\w*|delegate_\w+|ignore_\w+|register|notify|listen|run_once|no_log|environment|until|retries|delay|async|poll|timeout|throttle|check_mode|diff|connection|remote_user|any_errors_fatal|collections|module_defaults|static)$/

const assignmentPattern = /(?:^|\s)(\w+)=("[^"]*"|'[^']*'|(?:\{\{.*?\}\}|\S)*)/g

export const isCommandModule = (module: string): boolean => /^(shell|command|raw)$/.test(module)

/** Reads the short form, such as `src=a.j2 dest=/etc/a`. */
const parseShortArguments = (module: string, text: string): Mapping => {
  if (isCommandModule(module)) return new Map([[freeForm, text]])

  const args: Mapping = new Map([[freeForm, text.replace(assignmentPattern, '').trim()]])
  for (const [, name = '', value = ''] of text.matchAll(assignmentPattern)) {
    args.set(name, value.replace(/^(["'])(.*)\1$/s, '$2'))
  }

  return args
}

export const parseTask = (file: SourceFile, definition: Mapping): Task => {
  const key = [...definition.keys()].find((name) => !keywordPattern.test(name)) ?? ''
  const module = definition.has('block') ? 'block' : key.replace(/^.*\./, '')
  const value = definition.get(key)
  const own = typeof value === 'string' ? parseShortArguments(module, value) : asMapping(value)
  const extra = asMapping(definition.get('args'))

  return {
    file,
    definition,
    module,
    args: new Map([...extra, ...own]),
    locateArgument: (name) =>
      findLineRange(own, name) ??
      findLineRange(extra, name) ??
      findLineRange(definition, key) ?? { first: 1, last: 1, keepsLines: false },
  }
}

/** False if a condition fails. Otherwise the unknown variables on which the conditions depend. */
export const evaluateConditions = (
  conditions: readonly Value[],
  renderer: Renderer,
  lookUp: LookUp,
): false | string[] => {
  const unknownNames: string[] = []
  for (const condition of conditions) {
    const isExpression = typeof condition === 'string' && !condition.includes('{{')
    const value = renderer.resolve(isExpression ? `{{ ${condition} }}` : condition, lookUp)

    // A condition with braces yields another condition.
    const isIndirect = !isExpression && typeof value === 'string' && !findUnknownName(value)
    const result = isIndirect ? renderer.resolve(`{{ ${value} }}`, lookUp) : value

    const name = findUnknownName(result)
    if (name) unknownNames.push(name)
    else if (!isTruthy(result)) return false
  }

  return unknownNames
}

/** The loop variables of each iteration. A loop over unknown items counts as one iteration. */
export const listIterations = (
  { definition }: Task,
  resolve: (value: Value) => Value,
): Mapping[] => {
  const keyword = [...definition.keys()].find((name) => /^(loop$|with_)/.test(name))
  if (!keyword) return [new Map()]

  const isSupported = /^(loop|with_items|with_list)$/.test(keyword)
  const list = asList(isSupported ? resolve(definition.get(keyword)) : unknown('item'))
  const items = keyword === 'with_items' ? list.flatMap(asList) : list
  const control = asMapping(definition.get('loop_control'))

  return items.map((item, index) => {
    const variables: Mapping = new Map([[String(control.get('loop_var') ?? 'item'), item]])
    if (control.has('index_var')) variables.set(String(control.get('index_var')), index)
    return variables
  })
}
