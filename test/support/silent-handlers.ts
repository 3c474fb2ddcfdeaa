import { parseAst } from 'rolldown/parseAst'

// biome-ignore lint/suspicious/noExplicitAny: nodes of all types are visited
type Node = Record<string, any>

function* walk(
  node: Node,
  skip = (_parent: Node, _key: string): boolean => false,
): Generator<Node> {
  if (node.type) yield node

  for (const [key, child] of Object.entries(node)) {
    if (child && typeof child === 'object' && !skip(node, key)) yield* walk(child, skip)
  }
}

const findHandler = (node: Node): Node | undefined => {
  if (node.type === 'CatchClause') return node

  const method = node.callee?.property?.name
  if (method === 'catch') return node.arguments[0]
  if (method === 'then') return node.arguments[1]
  if (['on', 'once'].includes(method) && node.arguments[0]?.value === 'error') {
    return node.arguments[1]
  }

  return undefined
}

const alwaysThrows = (body: Node): boolean => {
  const exitsEarly = [...walk(body)].some(
    ({ type }) => type === 'ReturnStatement' || type === 'ContinueStatement',
  )
  return body.body?.at?.(-1)?.type === 'ThrowStatement' && !exitsEarly
}

/** A condition does not pass an error on, and a `throw` does nothing for the other branches. */
const isConditionOrThrow = (parent: Node, key: string): boolean =>
  key === 'test' ||
  parent.type === 'ThrowStatement' ||
  ['===', '!==', 'instanceof'].includes(parent.operator)

const isSilent = (handler: Node): boolean => {
  const parameter = handler.param ?? handler.params?.[0]
  if (!parameter) return true
  if (parameter.type !== 'Identifier') return false

  const nodes = alwaysThrows(handler.body)
    ? walk(handler.body)
    : walk(handler.body, isConditionOrThrow)
  return ![...nodes].some(({ name }) => name === parameter.name)
}

/** Finds error handlers that drop their error. Functions of other files are not followed. */
export const findSilentHandlers = (source: string): Node[] => {
  const nodes = [...walk(parseAst(source, { lang: 'ts' }))]

  const resolve = (handler: Node): Node | undefined => {
    if (handler.type !== 'Identifier') return handler

    const declarations = nodes.filter(
      ({ type, id }) => type === 'VariableDeclarator' && id.name === handler.name,
    )
    return declarations.length === 1 ? declarations[0]?.init : undefined
  }

  const handlers = nodes
    .flatMap((node) => findHandler(node) ?? [])
    .flatMap((handler) => resolve(handler) ?? [])
  return [...new Set(handlers)].filter((handler) => handler.body && isSilent(handler))
}
