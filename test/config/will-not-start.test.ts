import { expect, it } from 'vitest'
import { machine, machines, runConfigValidate } from './support/run-validate.js'

const flags = (component: string, text: string): string =>
  `controlPlane: { extraArgs: { ${component}: { ${text} } } }`

const smallPodSubnet = 'network: { plugin: none, podSubnet: 10.244.0.0/24 }'
const highMaxPods = 'kubelet: { config: { maxPods: 500 } }'

it.each([
  [
    flags('apiServer', 'oidc-issuer-url: "http://a.example", oidc-client-id: a'),
    'error Q1741',
    'https://',
  ],
  [
    flags('apiServer', 'oidc-issuer-url: "https://a.example/?b", oidc-client-id: a'),
    'error Q1741',
    'query',
  ],
  [flags('apiServer', 'oidc-issuer-url: "https://a.example"'), 'warning Q1741', 'set both'],
  [flags('apiServer', 'oidc-client-id: a, authentication-config: /a'), 'warning Q1741', 'keep one'],
  [
    flags('scheduler', 'feature-gates: "AllBeta=true, kube:EphemeralContainers=true"'),
    'warning Q1741',
    'remove EphemeralContainers',
  ],
  [
    'kubeProxy: { config: { featureGates: { IPv6DualStack: true } } }',
    'warning Q1741',
    'remove IPv6DualStack',
  ],
  [
    machines(
      machine(4, 'roles: [worker], kubelet: { extraArgs: { feature-gates: CPUManager=true } }'),
    ),
    'warning Q1741',
    'remove CPUManager',
  ],
  [smallPodSubnet, 'warning Q1110', 'at least a /22'],
  [smallPodSubnet.replace('/24', '/25'), 'warning Q1110', 'the controller manager will'],
  [highMaxPods, 'warning Q1720', 'at most 253'],
  [
    machines(machine(4, 'roles: [worker], kubelet: { extraArgs: { max-pods: 254 } }')),
    'warning Q1720',
    'max-pods is 254',
  ],
  [
    `${highMaxPods}\n${smallPodSubnet}\n${flags('controllerManager', 'node-cidr-mask-size: 26')}`,
    'warning Q1720',
    'at most 61',
  ],
])('%s gets the %s', async (spec, problem, advice) => {
  const { text, codes } = await runConfigValidate(spec)
  expect(codes).toHaveLength(1)
  for (const part of [problem, advice, 'will not start']) expect(text).toContain(part)
})

it('an http:// issuer in an AuthenticationConfiguration is an error', async () => {
  const files = {
    'a.yaml':
      'apiVersion: a\nkind: AuthenticationConfiguration\njwt: [{ issuer: { url: "http://a.example" } }]',
  }
  const { text } = await runConfigValidate(
    'controlPlane: { files: { apiServer: { authentication-config: a.yaml } } }',
    files,
  )

  expect(text).toMatch(/error Q1740.*jwt\[0\].issuer.url: the API server will not start/)
})

it.each([
  flags('apiServer', 'oidc-issuer-url: "https://a.example:8443/realms/b", oidc-client-id: a'),
  'kubelet: { config: { maxPods: 253, featureGates: { RotateKubeletServerCertificate: true } } }',
  'kubelet: { config: { maxPods: 500 }, extraArgs: { max-pods: 200 } }',
  smallPodSubnet.replace('/24', '/22'),
  `${smallPodSubnet}\n${highMaxPods}\n${flags('controllerManager', 'allocate-node-cidrs: false')}`,
  `network: { plugin: none }\n${highMaxPods}\n${flags('controllerManager', 'node-cidr-mask-size-ipv4: 23')}`,
])('%s has no problem', async (spec) => expect((await runConfigValidate(spec)).codes).toEqual([]))

it.each([
  ['v1.36.3', []],
  ['v1.37.3', ['Q1741']],
])('a feature gate that 1.37 has removed gets with %s: %j', async (version, codes) => {
  const spec = `kubernetesVersion: ${version}\n${flags('apiServer', 'feature-gates: SidecarContainers=true')}`
  expect((await runConfigValidate(spec)).codes).toEqual(codes)
})
