import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isCallExpression, isIdentifier } from 'typescript/unstable/ast/is'
import { API, SignatureKind, SymbolFlags, TypeFlags } from 'typescript/unstable/sync'
import { z } from 'zod'
import { commonFlags } from '../../../src/cli/help.js'
import { commands } from '../../../src/cli/table.js'
import { wireSchema } from '../../../src/config/v1alpha1.js'
import { codes } from '../../../src/model/codes.js'
import { phaseIds } from '../../../src/plan/phase-ids.js'
import { listMonitoringSurface } from './monitoring-surface.js'

const root = join(import.meta.dirname, '../../..')

/**
 * Exports, events and JSON results, from the types. A result is the value that a file of the
 * command line passes to `printStructured`.
 */
const listTypeSurface = (): string[] => {
  const api = new API({ cwd: root })
  try {
    const [{ program, checker }] = api
      .updateSnapshot({ openProject: join(root, 'tsconfig.json') })
      .getProjects()
    const listVariants = (type) => (type.flags & TypeFlags.Union ? type.getTypes() : [type])

    /** The fields of an object, or of the items of a list. Nested types are internal. */
    const listFields = (type): string[] =>
      listVariants(type)
        .filter(({ flags }) => flags & (TypeFlags.Object | TypeFlags.Intersection))
        .flatMap((variant) =>
          checker.isArrayType(variant) || checker.isTupleType(variant)
            ? checker.getTypeArguments(variant).flatMap(listFields)
            : checker.getPropertiesOfType(variant).map(({ name }) => name),
        )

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

/** Everything that quorate offers to users and their scripts, one name on each line. */
export const listSurface = async (): Promise<string[]> => {
  const listFlags = (path: string, flags) =>
    flags.flatMap(({ flags: text, choices = [] }) =>
      text
        .match(/(?<![\w<-])--?[\w-]+/g)
        .flatMap((name) => [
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
    ...Object.entries(codes).map(([code, { name }]) => `code ${code} ${name}`),
    ...listSchemaFields(z.toJSONSchema(wireSchema, { io: 'input', reused: 'inline' }), ''),
    ...listTypeSurface(),
    ...(await listMonitoringSurface()),
    ...phaseIds.map((id) => `step ${id}`),
  ]

  return [...new Set(lines)].sort()
}
