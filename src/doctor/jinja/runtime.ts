// The interpreter of @huggingface/jinja with types, and conversions from and to its values.

import * as jinja from '@huggingface/jinja'
import type { Budget } from './budget.js'
import { type Node, withoutLineMarkers } from './parse.js'
import { LazyMapping, type Value } from './values.js'

export interface RuntimeValue {
  type: string
  value: unknown
  toString(): string
}

export interface Environment {
  parent?: Environment
  variables: Map<string, RuntimeValue>
  set(name: string, value: unknown): RuntimeValue
}

export const Environment: new (parent?: Environment) => Environment = jinja.Environment

export const Interpreter: new () => {
  evaluate(node: Node | undefined, environment: Environment): RuntimeValue
} = jinja.Interpreter

/** The library creates values only when it sets a variable. */
const create = (value: unknown): RuntimeValue => new Environment().set('value', value)

export const toRuntimeValue = (value: Value, budget: Budget): RuntimeValue => {
  budget.spend()
  const convert = (item: Value): RuntimeValue => toRuntimeValue(item, budget)

  if (Array.isArray(value)) return Object.assign(create([]), { value: value.map(convert) })
  if (value instanceof LazyMapping) return Object.assign(create({}), { value })
  if (!(value instanceof Map)) return create(value)

  const entries = [...value].map(([key, item]) => [key, convert(item)] as const)
  return Object.assign(create({}), { value: new Map(entries) })
}

export const fromRuntimeValue = ({ type, value }: RuntimeValue, budget: Budget): Value => {
  budget.spend()
  const convert = (item: RuntimeValue): Value => fromRuntimeValue(item, budget)

  if (type === 'NullValue') return null
  if (typeof value === 'string') return withoutLineMarkers(value)
  if (typeof value === 'function') throw new TypeError('a function is used as a value')
  if (Array.isArray(value)) return value.map(convert)
  if (value instanceof LazyMapping || !(value instanceof Map)) return value as Value

  return new Map([...value].map(([key, item]) => [key, convert(item)]))
}

/** A node for a value that is already evaluated. */
export const toConstant = (value: RuntimeValue): Node => ({ type: 'Constant', value }) as Node
