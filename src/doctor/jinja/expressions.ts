// Evaluates Jinja expressions as Ansible does, with variables that are resolved on first use. The
// library does the rest, such as arithmetic, slices, string methods and macros.

import { discardError } from '../../base/trace.js'
import { InputLimitError } from '../limits.js'
import { type Budget, checkLength } from './budget.js'
import { filters, formatText, join } from './filters.js'
import type { Node } from './parse.js'
import {
  type Environment,
  fromRuntimeValue,
  Interpreter,
  type RuntimeValue,
  toConstant,
  toRuntimeValue,
} from './runtime.js'
import { applyTest } from './tests.js'
import {
  areEqual,
  contains,
  findUnknownName,
  getMember,
  isTruthy,
  isWhollyUnknown,
  LazyMapping,
  type Mapping,
  requireKnown,
  toItems,
  toKnownText,
  toText,
  UnknownValueError,
  unknown,
  type Value,
} from './values.js'

export interface TemplateContext {
  budget: Budget
  /** Undefined if the variable is not defined. */
  lookUp(name: string): Value
}

const constants = new Map<string, Value>(
  Object.entries({ true: true, True: true, false: false, False: false, none: null, None: null }),
)

/** The variable that an expression begins with, such as `cluster.vip`. */
const nameExpression = (node: Node): string => {
  if (node.type === 'Identifier') return String(node.value)
  if (node.type === 'MemberExpression') {
    const isLiteral = !node.computed || node.property.type === 'StringLiteral'
    return nameExpression(node.object) + (isLiteral ? `.${node.property.value}` : '')
  }

  const first = node.operand ?? node.left ?? node.callee ?? node.argument ?? node.condition
  const name = first && nameExpression(first)
  const next = node.right ?? node.filter

  return (name === 'value' && next ? nameExpression(next) : name) ?? 'value'
}

const createRange = (args: readonly Value[]): number[] => {
  const numbers = args.map((value) => Number(requireKnown(value)))
  const [start = 0, stop = 0, step = 1] = numbers.length === 1 ? [0, ...numbers] : numbers
  const length = Math.max(0, Math.ceil((stop - start) / step))
  checkLength(length)

  return Array.from({ length }, (_, index) => start + index * step)
}

export class ExpressionInterpreter extends Interpreter {
  /** The unknown variable that decides whether the current statement runs, if there is one. */
  protected undecidedBy: string | undefined

  constructor(protected readonly context: TemplateContext) {
    super()
  }

  override evaluate(node: Node | undefined, environment: Environment): RuntimeValue {
    const result =
      (node && this.evaluateOwn(node, environment)) ?? super.evaluate(node, environment)

    const { length } =
      typeof result.value === 'string' || Array.isArray(result.value) ? result.value : []
    checkLength(length)
    this.context.budget.spend(1 + Math.floor(length / 64))

    return result
  }

  /** An expression that is undefined or cannot be evaluated yields an unknown value. */
  evaluateOrUnknown(node: Node, environment: Environment): RuntimeValue {
    try {
      const result = this.evaluate(node, environment)
      return result.type === 'UndefinedValue' ? this.wrap(unknown(nameExpression(node))) : result
    } catch (error) {
      if (error instanceof InputLimitError) throw error
      if (error instanceof UnknownValueError) return this.wrap(unknown(error.variable))

      discardError(error)
      return this.wrap(unknown(nameExpression(node)))
    }
  }

  read(node: Node, environment: Environment): Value {
    return this.unwrap(this.evaluateOrUnknown(node, environment))
  }

  protected wrap(value: Value): RuntimeValue {
    return toRuntimeValue(value, this.context.budget)
  }

  protected unwrap(value: RuntimeValue): Value {
    return fromRuntimeValue(value, this.context.budget)
  }

  /** Undefined for the nodes that the library evaluates. */
  protected evaluateOwn(node: Node, environment: Environment): RuntimeValue | undefined {
    const holds = (condition: Node): boolean => isTruthy(this.read(condition, environment))

    switch (node.type) {
      case 'Constant':
        return node.value as RuntimeValue
      case 'Identifier':
        return this.readVariable(String(node.value), environment)
      case 'MemberExpression':
        return this.readMember(node, environment)
      case 'BinaryExpression':
        return this.runOperator(node, environment)
      case 'FilterExpression':
        return this.runFilter(node, environment)
      case 'CallExpression':
        return this.runCall(node, environment)
      case 'UnaryExpression':
        return node.operator.value === 'not' ? this.wrap(!holds(node.argument)) : undefined
      case 'Ternary':
        return this.evaluate(holds(node.condition) ? node.trueExpr : node.falseExpr, environment)
      case 'SelectExpression':
        return holds(node.test) ? this.evaluate(node.lhs, environment) : this.wrap('')
      default:
        return undefined
    }
  }

  private readVariable(name: string, environment: Environment): RuntimeValue {
    const local = environment.variables.get(name)
    if (local) return local
    if (environment.parent) return this.readVariable(name, environment.parent)

    const value = this.wrap(constants.has(name) ? constants.get(name) : this.context.lookUp(name))
    environment.variables.set(name, value)
    return value
  }

  private readMember(node: Node, environment: Environment): RuntimeValue {
    const object = this.evaluate(node.object, environment)
    if (node.property.type === 'SliceExpression') {
      requireKnown(this.unwrap(object))
      return super.evaluate({ ...node, object: toConstant(object) }, environment)
    }

    const key = node.computed ? this.read(node.property, environment) : String(node.property.value)
    if (object.value instanceof Map && !(object.value instanceof LazyMapping)) {
      // The member is not copied, because `append` can change it.
      return object.value.get(toKnownText(key)) ?? this.wrap(undefined)
    }

    return this.wrap(getMember(this.unwrap(object), key))
  }

  /** One known operand can decide `and` and `or`, although the other is unknown. */
  private runLogicalOperator(node: Node, environment: Environment): Value {
    const isDecisive = (value: Value): boolean =>
      !findUnknownName(value) && isTruthy(value) === (node.operator.value === 'or')

    const left = this.read(node.left, environment)
    if (isDecisive(left)) return left

    const right = this.read(node.right, environment)
    if (!findUnknownName(left)) return right

    return typeof right === 'boolean' && isDecisive(right) ? right : left
  }

  private runOperator(node: Node, environment: Environment): RuntimeValue {
    const operator = node.operator.value
    if (operator === 'and' || operator === 'or') {
      return this.wrap(this.runLogicalOperator(node, environment))
    }

    const left = this.evaluateOrUnknown(node.left, environment)
    const right = this.evaluateOrUnknown(node.right, environment)
    const [a, b] = [this.unwrap(left), this.unwrap(right)]

    const areTexts = typeof a === 'string' && typeof b === 'string'
    if (operator === '~' || (operator === '+' && areTexts)) return this.wrap(toText(a) + toText(b))
    if (operator === 'not in') return this.wrap(!contains(b, a))
    if (/^(in|[=!]=|[<>]=?)$/.test(operator)) return this.wrap(applyTest(operator, a, [b]))

    requireKnown(a)
    if (operator === '%' && typeof a === 'string') {
      return this.wrap(formatText(a, Array.isArray(b) ? b : [b]))
    }

    requireKnown(b)
    const operands = { left: toConstant(left), right: toConstant(right) }
    return super.evaluate({ ...node, ...operands }, environment)
  }

  private readArguments({ args = [] }: Node, environment: Environment): [Value[], Mapping] {
    const positional: Value[] = []
    const options: Mapping = new Map()
    for (const argument of args) {
      if (argument.type === 'KeywordArgumentExpression') {
        options.set(String(argument.key.value), this.read(argument.value as Node, environment))
      } else {
        positional.push(this.read(argument, environment))
      }
    }

    return [positional, options]
  }

  private runFilter(node: Node, environment: Environment): RuntimeValue {
    const name = String((node.filter.callee ?? node.filter).value)
    const operand = this.evaluate(node.operand, environment)
    const value = this.unwrap(operand)
    const [args, options] = this.readArguments(node.filter, environment)

    const [, negation, test] = /^is (not )?(.*)/.exec(name) ?? []
    if (test && options.size === 0) return this.wrap(applyTest(test, value, args) === !negation)

    // In a chain of defaults, the first one can be undefined too.
    const [fallback] = node.filter.args ?? []
    if (/^d(efault)?$/.test(name) && value === undefined && fallback) {
      return this.evaluate(fallback, environment)
    }

    const filter = filters.get(name)
    if (filter) return this.wrap(filter(value, args, options))

    toKnownText([value, ...args])
    return super.evaluate({ ...node, operand: toConstant(operand) }, environment)
  }

  /** `lookup` and `query` are not defined, so their results are unknown. */
  private runCall(node: Node, environment: Environment): RuntimeValue | undefined {
    if (node.callee.type === 'MemberExpression') return this.runMethod(node, environment)
    if (node.callee.value !== 'range') return undefined

    return this.wrap(createRange(this.readArguments(node, environment)[0]))
  }

  private runMethod(node: Node, environment: Environment): RuntimeValue {
    const name = String(node.callee.property.value)
    const object = this.evaluateOrUnknown(node.callee.object, environment)
    const [args] = this.readArguments(node, environment)
    if (/^(append|extend|update|insert|remove|pop|setdefault|sort)$/.test(name)) {
      return this.mutate(object, name, args[0], nameExpression(node.callee.object))
    }

    const value = this.unwrap(object)
    if (name === 'get') return this.wrap(getMember(value, args[0]) ?? args[1] ?? null)
    if (name === 'join') return this.wrap(join(toItems(args[0]), value))
    if (name === 'index' && Array.isArray(value)) {
      const index = value.findIndex((item) => areEqual(item, args[0]))
      return this.wrap(index < 0 ? undefined : index)
    }

    for (const operand of [value, ...args]) requireKnown(operand)
    if (name === 'replace') checkLength(toText(value).length * toText(args[1]).length)

    const method = super.evaluate({ ...node.callee, object: toConstant(object) }, environment)
    return super.evaluate({ ...node, callee: toConstant(method) }, environment)
  }

  /** After a change that cannot be followed, the whole list or mapping is unknown. */
  private mutate(object: RuntimeValue, method: string, item: Value, name: string): RuntimeValue {
    const addsItems = method === 'append' || (method === 'extend' && !isWhollyUnknown(item))

    if (Array.isArray(object.value) && addsItems && !this.undecidedBy) {
      const items = method === 'append' ? [item] : toItems(item)
      for (const added of items) object.value.push(this.wrap(added))
    } else {
      object.value = unknown(this.undecidedBy ?? name)
    }

    return this.wrap(null)
  }
}
