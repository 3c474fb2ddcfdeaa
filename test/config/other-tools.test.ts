import { describe, expect, it } from 'vitest'
import { fieldTable } from '../../src/config/fields.js'
import { otherToolFieldNames } from '../../src/config/other-tools.js'
import { codes } from '../../src/model/codes.js'
import { cli } from '../cli/support/terminal.js'
import {
  expectProposalsToRun,
  machine,
  machines,
  runConfigValidate,
} from './support/run-validate.js'

describe('the field names and values of another tool', () => {
  it.each([
    ['network: { plugin: calico }', /spec.addons.charts.*examples\/calico.yaml.*manifest/],
    ['network: { plugin: Cilium }', 'examples/cilium.yaml'],
    ['network: { plugin: weave }', 'spec.addons.charts'],
    ['network: { plugin: ruoted }', 'write routed'],
    ['network: { podCIDR: 10.1.0.0/16 }', 'did you mean podSubnet?'],
    ['podSubnet: 10.1.0.0/16', 'use spec.network.podSubnet'],
    ['kube_network_plugin: calico', 'use spec.network.plugin'],
    ['proxy: { disabled: true }', 'use spec.kubeProxy.enabled'],
    ['proxy: { https: "http://proxy.example" }', 'did you mean url?'],
    ['kubeProxy: false', '{ enabled: false }'],
    ['balancer: kube-vip', 'write external to keep'],
    ['balancer: none', 'write node-local'],
    ['controlPlane: { certSANs: [a] }', 'use spec.endpoint.extraNames'],
    ['controlPlane: { extraArgs: { apiServer: [{ name: v, value: 2 }] } }', 'NAME: VALUE'],
    ['registries: { docker.io: { endpoints: [a] } }', 'did you mean mirrors?'],
    [machines(machine(4, 'roles: [master]')), 'write roles: [control-plane, etcd]'],
    [machines(machine(4, 'roles: [worker], ssh: { keyPath: a }')), 'did you mean identityFile?'],
    ['#endpoint:\ncontrolPlaneEndpoint: a', 'did you mean endpoint?'],
    ['#endpoint:', 'node-local'],
    ['endpoint: {}', 'node-local'],
    ['endpoint: { address: 10.99.0.21 }', 'node-local'],
    ['endpoint: 10.99.0.10:8443', 'write endpoint: { address: 10.99.0.10, port: 8443 }'],
    ['endpoint: https://api.example', 'write endpoint: { name: api.example, port: 443 }'],
    [
      'endpoint: { address: "https://10.99.0.10:8443/" }',
      'write { address: 10.99.0.10, port: 8443 }',
    ],
    ['endpoint: { address: "api.example:8443" }', 'write { name: api.example, port: 8443 }'],
    [
      'endpoint: { address: 10.99.0.10, name: "api.example:8443" }',
      'write { name: api.example, port: 8443 }',
    ],
    [
      machines('{ name: w, address: "10.99.0.31:22", roles: [worker] }'),
      'a user and a port have fields',
    ],
  ])('%s is one error that names %s', async (spec, advice) => {
    expect(await runConfigValidate(spec)).toMatchObject({
      status: 2,
      codes: [expect.any(String)],
      text: expect.stringMatching(
        advice instanceof RegExp ? advice : advice.replace(/[[\]{}?]/g, '\\$&'),
      ),
    })
  })

  it('lead to fields that exist', () => {
    expect(
      Object.keys(otherToolFieldNames).filter(
        (field) => !fieldTable().some(({ path }) => path === `spec.${field}`),
      ),
    ).toEqual([])
  })
})

describe('a suggested `config explain` command', () => {
  it('runs for the texts of all codes', async () => {
    for (const { remedy, explain } of Object.values(codes)) {
      await expectProposalsToRun(`${remedy.replace('{generic}', 'spec')}\n${explain}`)
    }
  })

  it.each(fieldTable().flatMap(({ path }) => (path.startsWith('spec.') ? [path] : [])))(
    'runs for wrong values of %s',
    async (path) => {
      const [, top, ...steps] = path.replaceAll('[]', '.[]').split('.')
      for (const wrongValue of ['', [''], [{ quux: 1 }], { 'a.b': [] }, { 'a.b': { quux: 1 } }]) {
        const value = steps.reduceRight(
          (inner, step) => (step === '[]' ? [inner] : { [step.replace('*', 'a.example')]: inner }),
          wrongValue,
        )

        expect((await runConfigValidate(`${top}: ${JSON.stringify(value)}\nquux: 1`)).status).toBe(
          2,
        )
      }
    },
  )

  it('describes the fields of a registry', async () => {
    expect((await cli(['config', 'explain', 'spec.registries'])).out).toMatch(
      /registries\.\*\.password +\{ env: NAME \} or \{ file: PATH \}/,
    )
  })
})
