import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isCallExpression, isIdentifier } from 'typescript/unstable/ast/is'
import { API, SignatureKind, SymbolFlags, TypeFlags } from 'typescript/unstable/sync'
import { monitoringOf, stepsOf } from './running-surface.js'

/**
 * Exports, events and JSON results, from the types. A result is the value that a file of the
 * command line passes to `printStructured`.
 */
const fromTypes = (root: string): string[] => {
  const api = new API({ cwd: root })
  try {
    const [{ program, checker }] = api
      .updateSnapshot({ openProject: join(root, 'tsconfig.json') })
      .getProjects()
    const variantsOf = (type) => (type.flags & TypeFlags.Union ? type.getTypes() : [type])
    const known = new Map()

    /** Paths of all fields below a type. Lists add nothing to a path. */
    const fieldsOf = (type): string[] => {
      if (known.has(type.id)) return known.get(type.id)

      known.set(type.id, [])

      const ofObject = (one): string[] => {
        if (checker.isArrayType(one) || checker.isTupleType(one)) {
          return checker.getTypeArguments(one).flatMap(fieldsOf)
        }
        if (['Map', 'ReadonlyMap', 'Set', 'AbortSignal', 'Error'].includes(one.getSymbol()?.name)) {
          return []
        }

        return [
          ...checker
            .getIndexInfosOfType(one)
            .flatMap(({ valueType }) => fieldsOf(valueType).map((path) => `*.${path}`)),
          // The host of a hosted cluster is a cluster again.
          ...checker.getPropertiesOfType(one).flatMap((field) => {
            const below = field.name === 'host' ? [] : fieldsOf(checker.getTypeOfSymbol(field))
            return [field.name, ...below.map((path) => `${field.name}.${path}`)]
          }),
        ]
      }

      const objects = variantsOf(type).filter(
        (variant) => variant.flags & (TypeFlags.Object | TypeFlags.Intersection),
      )
      known.set(type.id, [...new Set(objects.flatMap(ofObject))])

      return known.get(type.id)
    }

    const exportsOf = (file: string) =>
      checker.getExportsOfModule(
        checker.getSymbolAtLocation(program.getSourceFile(join(root, file))),
      )

    const lines: string[] = []
    for (const [entry, file] of Object.entries({
      quorate: 'src/index.ts',
      'quorate/history': 'src/drill/history/index.ts',
    })) {
      for (const symbol of exportsOf(file)) {
        const target = symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
        if (target.flags & SymbolFlags.Type) lines.push(`type ${entry} ${symbol.name}`)
        if (!(target.flags & SymbolFlags.Value)) continue

        lines.push(`export ${entry} ${symbol.name}`)
        for (const signature of checker.getSignaturesOfType(
          checker.getTypeOfSymbol(target),
          SignatureKind.Call,
        )) {
          for (const [i, parameter] of signature.getParameters().entries()) {
            for (const path of entry === 'quorate'
              ? fieldsOf(checker.getTypeOfSymbol(parameter))
              : []) {
              lines.push(`option ${symbol.name} ${i + 1} ${path}`)
            }
          }
        }
      }
    }

    const typeNamed = (file: string, desired: string) =>
      checker.getDeclaredTypeOfSymbol(exportsOf(file).find(({ name }) => name === desired))

    const events = {
      event: typeNamed('src/model/event.ts', 'Event'),
      'elect-event': typeNamed('src/elect/event.ts', 'ElectEvent'),
    }

    for (const [kind, event] of Object.entries(events)) {
      for (const variant of variantsOf(event)) {
        for (const { value } of variantsOf(
          checker.getTypeOfSymbol(checker.getPropertyOfType(variant, 'type')),
        )) {
          lines.push(...fieldsOf(variant).map((path) => `${kind} ${value} ${path}`))
        }
      }
    }

    lines.push(
      ...fieldsOf(typeNamed('src/elect/status-file.ts', 'ElectStatus')).map(
        (path) => `json status-file ${path}`,
      ),
    )

    const files = readdirSync(join(root, 'src/cli'), { recursive: true, encoding: 'utf8' }).map(
      (name) => join(root, 'src/cli', name),
    )

    for (const file of files.filter(
      (candidate) =>
        candidate.endsWith('.ts') && readFileSync(candidate, 'utf8').includes('printStructured('),
    )) {
      const visit = (node): void => {
        if (
          isCallExpression(node) &&
          isIdentifier(node.expression) &&
          node.expression.text === 'printStructured'
        ) {
          lines.push(
            ...fieldsOf(checker.getTypeAtLocation(node.arguments[0])).map(
              (path) => `json ${basename(file, '.ts')} ${path}`,
            ),
          )
        }

        node.forEachChild(visit)
      }

      visit(program.getSourceFile(file))
    }

    return lines
  } finally {
    api.close()
  }
}

const fileFields = (schema, path: string): string[] => [
  ...(schema.enum ?? []).map((value) => `value ${path} ${value}`),
  ...(schema.anyOf ?? []).flatMap((one) => fileFields(one, path)),
  ...(schema.items ? fileFields(schema.items, path) : []),
  ...Object.entries(schema.properties ?? {}).flatMap(([name, one]) => [
    `field ${path}.${name}`,
    ...fileFields(one, `${path}.${name}`),
  ]),
]

/**
 * Everything that the checkout in `root` offers to users and their programs, one name on each line.
 */
export const surfaceOf = async (root: string): Promise<string[]> => {
  const load = (file: string) => import(join(root, 'src', file))
  const [{ commands }, { commonFlags }, { codes }, { wireSchema }, { z }] = await Promise.all([
    load('cli/table.ts'),
    load('cli/help.ts'),
    load('model/codes.ts'),
    load('config/v1alpha1.ts'),
    import('zod'),
  ])

  const flagsOf = (path: string, flags) =>
    flags.flatMap(({ flags: text, alias, choices = [] }) =>
      [...text.match(/(?<![\w<-])--?[\w-]+/g), ...(alias ? [alias] : [])].flatMap((name) => [
        `flag ${path} ${name}${text.includes('<') ? '=' : ''}`,
        ...choices.map((value) => `flag ${path} ${name}=${value}`),
      ]),
    )

  const lines = [
    ...flagsOf('*', commonFlags),
    ...commands.flatMap(({ path, flags = [], arguments: places = [] }) => [
      `command ${path}`,
      ...places.map((_, i) => `argument ${path} ${i + 1}`),
      ...flagsOf(path, flags),
    ]),
    ...Object.entries(codes).flatMap(([code, { name }]) => [
      `code ${code}`,
      ...(name ? [`code ${name}`] : []),
    ]),
    ...fileFields(z.toJSONSchema(wireSchema, { io: 'input', reused: 'inline' }), ''),
    ...fromTypes(root),
    ...(await monitoringOf(root)),
    ...(await stepsOf(root)),
  ]

  return [...new Set(lines)].sort()
}
