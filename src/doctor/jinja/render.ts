// Renders Jinja templates for doctor. A template cannot run code or read files.

import { discardError } from '../../base/trace.js'
import { InputLimitError } from '../limits.js'
import { Budget } from './budget.js'
import type { TemplateContext } from './expressions.js'
import { lineMarkerPattern, type Node, parseTemplate, withoutLineMarkers } from './parse.js'
import { Environment } from './runtime.js'
import { TemplateInterpreter } from './statements.js'
import { isWhollyUnknown, unknown, type Value, withPlaceholders } from './values.js'

export interface RenderedText {
  /** It is still a template where a value is unknown. */
  text: string
  /** For each of its lines, the line of the template. */
  sourceLines: number[]
}

type LookUp = TemplateContext['lookUp']

const toRenderedText = (output: string): RenderedText => {
  let previous = 0
  const sourceLines = output.split('\n').map((line) => {
    const [marker] = line.matchAll(lineMarkerPattern)
    if (!marker) return previous + 1

    previous = Number(marker[1])
    return previous
  })

  return { text: withPlaceholders(withoutLineMarkers(output)), sourceLines }
}

/** Undefined if the template is invalid, or uses a feature that is not supported. */
const unlessUnsupported = <Result>(render: () => Result): Result | undefined => {
  try {
    return render()
  } catch (error) {
    if (error instanceof InputLimitError) throw error
    return discardError(error)
  }
}

/** Its methods share one budget, and throw InputLimitError. */
export class Renderer {
  readonly budget = new Budget()
  private readonly templates = new Map<string, Node | undefined>()

  private parse(source: string, isFile: boolean): Node | undefined {
    if (!this.templates.has(source)) {
      const template = unlessUnsupported(() => parseTemplate(source, isFile))
      this.templates.set(source, template)
    }

    return this.templates.get(source)
  }

  /**
   * Renders a file or, without `readIncluded`, a string of a YAML file. Undefined if it is not
   * supported.
   */
  renderText(
    source: string,
    lookUp: LookUp,
    readIncluded?: (name: string) => string | undefined,
  ): RenderedText | undefined {
    const template = this.parse(source, readIncluded !== undefined)
    if (!template) return undefined

    const interpreter = new TemplateInterpreter({ budget: this.budget, lookUp }, (name) => {
      const text = readIncluded?.(name)
      return text === undefined ? undefined : this.parse(text, true)
    })

    return unlessUnsupported(() =>
      toRenderedText(interpreter.render(template.body, new Environment())),
    )
  }

  /** Renders all strings in the value of a variable. */
  resolve(value: Value, lookUp: LookUp): Value {
    this.budget.spend()
    if (Array.isArray(value)) return value.map((item) => this.resolve(item, lookUp))
    if (value instanceof Map) {
      return new Map([...value].map(([key, item]) => [key, this.resolve(item, lookUp)]))
    }
    if (typeof value !== 'string' || !/\{[{%]/.test(value)) return value

    const template = this.parse(value, false)
    const result = template && unlessUnsupported(() => this.evaluate(template, lookUp))
    return result === undefined ? unknown('value') : result
  }

  /** A single expression keeps its type. */
  private evaluate({ body }: Node, lookUp: LookUp): Value {
    const interpreter = new TemplateInterpreter({ budget: this.budget, lookUp })
    if (body.length === 1 && body[0]?.type === 'FilterExpression') {
      return interpreter.read(body[0].operand, new Environment())
    }

    const text = withoutLineMarkers(interpreter.render(body, new Environment()))
    if (interpreter.firstUndecided) return unknown(interpreter.firstUndecided)

    return /^(\[|\{['"}]|(True|False)$)/.test(text) ? this.parseLiteral(text) : text
  }

  /** Ansible turns an output that looks like a list, a mapping or a boolean into one. */
  private parseLiteral(text: string): Value {
    if (!/^[\s\d[\]{}:,.-]*$/.test(text.replace(/'[^']*'|"[^"]*"|True|False|None/g, '')))
      return text

    const value = this.resolve(`{{ ${text} }}`, () => undefined)
    return isWhollyUnknown(value) ? text : value
  }
}
