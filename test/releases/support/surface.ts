import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isCallExpression, isIdentifier } from 'typescript/unstable/ast/is'
import { API, SignatureKind, SymbolFlags, TypeFlags } from 'typescript/unstable/sync'
import { listMonitoringSurface, listStepSurface } from './running-surface.js'

/**
 * Exports, events and JSON results, from the types. A result is the value that a file of the
 * command line passes to `printStructured`.
 */
const listTypeSurface = (root: string): string[] => {
  const api = new API({ cwd: root })
  try {
    const [{ program, checker }] = api
      .updateSnapshot({ openProject: join(root, 'tsconfig.json') })
      .getProjects()
    const listVariants = (type) => (type.flags & TypeFlags.Union ? type.getTypes() : [type])
    const fieldsByTypeId = new Map()

    /** Paths of all fields below a type. Lists add nothing to a path. */
    const listFields = (type): string[] => {
      if (fieldsByTypeId.has(type.id)) return fieldsByTypeId.get(type.id)

      fieldsByTypeId.set(type.id, [])

      const listObjectFields = (objectType): string[] => {
        if (checker.isArrayType(objectType) || checker.isTupleType(objectType)) {
          return checker.getTypeArguments(objectType).flatMap(listFields)
        }
        if (
          ['Map', 'ReadonlyMap', 'Set', 'AbortSignal', 'Error'].includes(
            objectType.getSymbol()?.name,
          )
        ) {
          return []
        }

        return [
          ...checker
            .getIndexInfosOfType(objectType)
            .flatMap(({ valueType }) => listFields(valueType).map((path) => `*.${path}`)),
          // The host of a hosted cluster is a cluster again.
          ...checker.getPropertiesOfType(objectType).flatMap((field) => {
            const nestedPaths =
              field.name === 'host' ? [] : listFields(checker.getTypeOfSymbol(field))
            return [field.name, ...nestedPaths.map((path) => `${field.name}.${path}`)]
          }),
        ]
      }

      const objects = listVariants(type).filter(
        (variant) => variant.flags & (TypeFlags.Object | TypeFlags.Intersection),
      )
      fieldsByTypeId.set(type.id, [...new Set(objects.flatMap(listObjectFields))])

      return fieldsByTypeId.get(type.id)
    }

    const listExports = (file: string) =>
      checker.getExportsOfModule(
        checker.getSymbolAtLocation(program.getSourceFile(join(root, file))),
      )

    const lines: string[] = []
    for (const [entry, file] of Object.entries({
      quorate: 'src/index.ts',
      'quorate/history': 'src/drill/history/index.ts',
    })) {
      for (const symbol of listExports(file)) {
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
              ? listFields(checker.getTypeOfSymbol(parameter))
              : []) {
              lines.push(`option ${symbol.name} ${i + 1} ${path}`)
            }
          }
        }
      }
    }

    const getExportedType = (file: string, typeName: string) =>
      checker.getDeclaredTypeOfSymbol(listExports(file).find(({ name }) => name === typeName))

    const events = {
      event: getExportedType('src/model/event.ts', 'Event'),
      'elect-event': getExportedType('src/elect/event.ts', 'ElectEvent'),
    }

    for (const [kind, event] of Object.entries(events)) {
      for (const variant of listVariants(event)) {
        for (const { value } of listVariants(
          checker.getTypeOfSymbol(checker.getPropertyOfType(variant, 'type')),
        )) {
          lines.push(...listFields(variant).map((path) => `${kind} ${value} ${path}`))
        }
      }
    }

    lines.push(
      ...listFields(getExportedType('src/elect/status-file.ts', 'ElectStatus')).map(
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
      const command = basename(file, '.ts').replace(/^run-/, '')
      const visit = (node): void => {
        if (
          isCallExpression(node) &&
          isIdentifier(node.expression) &&
          node.expression.text === 'printStructured'
        ) {
          lines.push(
            ...listFields(checker.getTypeAtLocation(node.arguments[0])).map(
              (path) => `json ${command} ${path}`,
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

const listSchemaFields = (schema, path: string): string[] => [
  ...(schema.enum ?? []).map((value) => `value ${path} ${value}`),
  ...(schema.anyOf ?? []).flatMap((variant) => listSchemaFields(variant, path)),
  ...(schema.items ? listSchemaFields(schema.items, path) : []),
  ...Object.entries(schema.properties ?? {}).flatMap(([name, property]) => [
    `field ${path}.${name}`,
    ...listSchemaFields(property, `${path}.${name}`),
  ]),
]

/**
 * Everything that the checkout in `root` offers to users and their scripts, one name on each line.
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

  const listFlags = (path: string, flags) =>
    flags.flatMap(({ flags: text, alias, choices = [] }) =>
      [...text.match(/(?<![\w<-])--?[\w-]+/g), ...(alias ? [alias] : [])].flatMap((name) => [
        `flag ${path} ${name}${text.includes('<') ? '=' : ''}`,
        ...choices.map((value) => `flag ${path} ${name}=${value}`),
      ]),
    )

  const lines = [
    ...listFlags('*', commonFlags),
    ...commands.flatMap(({ path, flags = [], arguments: positionals = [] }) => [
      `command ${path}`,
      ...positionals.map((_, i) => `argument ${path} ${i + 1}`),
      ...listFlags(path, flags),
    ]),
    ...Object.entries(codes).flatMap(([code, { name }]) => [
      `code ${code}`,
      ...(name ? [`code ${name}`] : []),
    ]),
    ...listSchemaFields(z.toJSONSchema(wireSchema, { io: 'input', reused: 'inline' }), ''),
    ...listTypeSurface(root),
    ...(await listMonitoringSurface(root)),
    ...(await listStepSurface(root)),
  ]

  return [...new Set(lines)].sort()
}
