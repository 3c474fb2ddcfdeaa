import { tmpdir } from 'node:os'
import { describe, expect, it } from 'vitest'
import { findUnsupportedChanges } from '../../src/config/immutable-fields.js'
import { defaultCluster } from '../../src/config/init.js'
import { validateManifestFile } from '../../src/config/rules/files.js'
import { getProblemTexts } from '../../src/model/codes.js'
import { problemCodes } from '../../src/model/problem-codes.js'

describe('the message about a field that cannot change', () => {
  const cluster = defaultCluster()
  const withNetwork = (network) => ({ ...cluster, network: { ...cluster.network, ...network } })
  const hosted = { ...cluster, hosted: {} }

  it.each([
    [/podSubnet .* to 10.64.0.0\/16: nodes keep their pod subnets$/, { podSubnet: '10.64.0.0/16' }],
    [/serviceSubnet .*: Services keep their addresses$/, { serviceSubnet: '10.97.0.0/16' }],
    [/dnsDomain .*: running pods keep their DNS domain$/, { dnsDomain: 'example.org' }],
    [/machineSubnet .*: .* depend on it$/, { machineSubnet: '10.98.0.0/15', zoneSubnets: {} }],
    [/ipv6 .* to dual stack: nodes, pods and Services keep their addresses$/, { ipv6: {} }],
  ])('matches %s', (expected, network) => {
    const problems = findUnsupportedChanges(cluster, withNetwork(network))

    expect(problems.map(getProblemTexts)).toMatchObject([
      { message: expect.stringMatching(expected) },
    ])
  })

  it('says why the mode of kube-proxy stays', () => {
    const desired = { ...cluster, kubeProxy: { config: { mode: 'ipvs' } } }
    const [problem] = findUnsupportedChanges(cluster, desired)

    expect(getProblemTexts(problem).message).toMatch(/to ipvs: only a change to nftables keeps/)
  })

  it('says why the endpoint of a hosted control plane stays', () => {
    const desired = { ...hosted, endpoint: { ...cluster.endpoint, address: '10.99.0.99' } }
    const [problem] = findUnsupportedChanges(hosted, desired)

    expect(getProblemTexts(problem).message).toMatch(/^spec.endpoint .*: the nodes of a hosted/)
  })

  it('is complete for the journal of a release that stored no reason', () => {
    const data = { field: 'spec.network.dnsDomain', was: 'a', now: 'b' }
    const stored = { code: problemCodes['field-cannot-change'], severity: 'error', data }

    expect(getProblemTexts(stored).message).toMatch(/cannot change from a to b$/)
  })
})

it.each([
  ['/home/https://example.org/a.yaml', 'download it first'],
  [tmpdir(), 'name its files, or save the output of kubectl kustomize'],
])('the hint for the manifest %s is: %s', (path, hint) => {
  const [{ problem }] = validateManifestFile(['spec', 'addons', 'manifests', 0], path)

  expect(getProblemTexts(problem).remedy).toBe(hint)
})
