import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { type ESTree, parseSync, Visitor } from 'rolldown/utils'
import { describe, expect, it } from 'vitest'

const src = resolve(import.meta.dirname, '../src')

const isDeclarationFile = (file: string): boolean => /^(client|model)\/kubernetes-/.test(file)

const advice =
  'Import the type from src/client/kubernetes-*.ts, and add a missing field or kind there ' +
  '(fields of metadata: src/model/kubernetes-object.ts). For a narrower view, use Pick. ' +
  'If it is not a type of Kubernetes, rename it, or list it in `allowedTypes` in this test'

/** Names that are reserved although src/client does not declare them yet. */
const otherKinds = [
  'ClusterRole',
  'ClusterRoleBinding',
  'Endpoints',
  'HorizontalPodAutoscaler',
  'Ingress',
  'PriorityClass',
  'ReplicaSet',
  'ReplicationController',
  'ServiceAccount',
  'StorageClass',
]

/** Names in src/client that are not kinds, and have other meanings too. */
const commonNames = ['Endpoint', 'Probe', 'WatchEvent', 'WatchOptions']

const allowedTypes = [
  // These only have the name or the shape of a Kubernetes type.
  'src/config/deprecated-values.ts: inline',
  'src/config/record.ts: Service',
  'src/doctor/etcd/container.ts: Container',
  'src/doctor/formats/pod.ts: Container',
  'src/doctor/jinja/parse.ts: Node',
  'src/model/condition.ts: Condition',
  'src/operate/watch/schedule.ts: Job',

  // These are composed of the types in src/client, and add no field to them.
  'src/features/takeover/adopt/manifest.ts: Manifest',
  'src/steps/coredns/deployment.ts: inline',
]

interface Declaration {
  /** `inline` for a type without a name. */
  name: string
  looksLikeObject: boolean
}

const getFieldName = (member: ESTree.TSSignature): string =>
  member.type === 'TSPropertySignature' && member.key.type === 'Identifier' ? member.key.name : ''

const isSpecOrStatus = (member: ESTree.TSSignature): boolean =>
  ['spec', 'status'].includes(getFieldName(member))

const declaresFields = (member: ESTree.TSSignature): boolean =>
  member.type === 'TSPropertySignature' &&
  member.typeAnnotation?.typeAnnotation.type === 'TSTypeLiteral'

/** Whether there is a `spec` or `status`, either beside `metadata` or with fields of its own. */
const hasObjectShape = (members: ESTree.TSSignature[], inheritsMetadata = false): boolean => {
  const hasMetadata = inheritsMetadata || members.map(getFieldName).includes('metadata')
  return members.filter(isSpecOrStatus).some((member) => hasMetadata || declaresFields(member))
}

const listDeclarations = (text: string, file = 'example.ts'): Declaration[] => {
  const declarations: Declaration[] = []

  const visitor = new Visitor({
    TSInterfaceDeclaration: ({ id, body, start }) => {
      const inheritsMetadata = /\bKubernetesObject\b/.test(text.slice(start, body.start))
      declarations.push({
        name: id.name,
        looksLikeObject: hasObjectShape(body.body, inheritsMetadata),
      })
    },
    TSTypeAliasDeclaration: ({ id }) => {
      declarations.push({ name: id.name, looksLikeObject: false })
    },
    TSTypeLiteral: ({ members }) => {
      if (hasObjectShape(members)) declarations.push({ name: 'inline', looksLikeObject: true })
    },
  })

  visitor.visit(parseSync(file, text).program)
  return declarations
}

const files = readdirSync(src, { recursive: true, encoding: 'utf8' }).filter((file) =>
  /\.tsx?$/.test(file),
)
const readSource = (file: string): string => readFileSync(join(src, file), 'utf8')

const declaredNames = files
  .filter(isDeclarationFile)
  .flatMap((file) => [...readSource(file).matchAll(/^export interface (\w+)/gm)])
  .map(([, name = '']) => name)

const reservedNames = new Set(
  [...declaredNames, ...otherKinds].filter((name) => !commonNames.includes(name)),
)

const findKubernetesTypes = (text: string, file?: string): string[] =>
  listDeclarations(text, file)
    .filter(({ name, looksLikeObject }) => looksLikeObject || reservedNames.has(name))
    .map(({ name }) => name)

describe('types of Kubernetes', () => {
  it.each([
    ['interface Pod { name: string }', ['Pod']],
    ['type Ingress = Record<string, unknown>', ['Ingress']],
    ['interface Item { metadata: object; spec?: object }', ['Item']],
    ['interface Item extends KubernetesObject { status?: Counts }', ['Item']],
    ['client.find<{ spec?: { replicas?: number } }>(path)', ['inline']],
    ["type Item = Pick<Pod, 'metadata' | 'status'>", []],
    ['interface Response { status: number }', []],
  ])('are recognized in: %s', (text, names) => {
    expect(findKubernetesTypes(text)).toEqual(names)
  })

  it('are declared once', () => {
    expect(declaredNames).toEqual([...new Set(declaredNames)])
  })

  it('are not declared outside src/client', () => {
    const found = files
      .filter((file) => !isDeclarationFile(file))
      .flatMap((file) =>
        findKubernetesTypes(readSource(file), file).map((name) => `src/${file}: ${name}`),
      )

    expect(found.toSorted(), advice).toEqual(allowedTypes.toSorted())
  })
})
