import type { KubernetesObject } from '../../../client/kubernetes-object.js'

const group = 'metallb.io'
/** Fields that MetalLB validates itself. */
const openSchema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true }

interface CustomKind {
  kind: string
  plural: string
  /** All versions are served. The last is the storage version. */
  versions?: string[]
  spec?: object
}

const poolSchema = {
  type: 'object',
  required: ['addresses'],
  properties: {
    addresses: { type: 'array', items: { type: 'string' } },
    autoAssign: { type: 'boolean', default: true },
    avoidBuggyIPs: { type: 'boolean', default: false },
  },
  'x-kubernetes-preserve-unknown-fields': true,
}

/**
 * MetalLB's caches request every kind, and both versions of BGPPeer, even without BGP. If one is
 * missing, neither the controller nor the speaker starts.
 */
const kinds: readonly CustomKind[] = [
  { kind: 'IPAddressPool', plural: 'ipaddresspools', spec: poolSchema },
  { kind: 'L2Advertisement', plural: 'l2advertisements' },
  { kind: 'BGPAdvertisement', plural: 'bgpadvertisements' },
  { kind: 'BGPPeer', plural: 'bgppeers', versions: ['v1beta1', 'v1beta2'] },
  { kind: 'BFDProfile', plural: 'bfdprofiles' },
  { kind: 'Community', plural: 'communities' },
  { kind: 'ServiceL2Status', plural: 'servicel2statuses' },
  { kind: 'ServiceBGPStatus', plural: 'servicebgpstatuses' },
]

const renderCrd = ({
  kind,
  plural,
  versions = ['v1beta1'],
  spec = openSchema,
}: CustomKind): KubernetesObject => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `${plural}.${group}` },
  spec: {
    group,
    scope: 'Namespaced',
    names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase() },
    versions: versions.map((name, i) => ({
      name,
      served: true,
      storage: i === versions.length - 1,
      subresources: { status: {} },
      schema: { openAPIV3Schema: { type: 'object', properties: { spec, status: openSchema } } },
    })),
  },
})

/** The CRDs of MetalLB v0.15, with minimal validation. */
export const renderMetallbCrds = (): KubernetesObject[] => kinds.map(renderCrd)
