import { describe, expect, it } from 'vitest'
import { fieldTable, secretType } from '../../src/config/fields.js'
import { runConfigValidate } from './support/run-validate.js'

const expectHidden = async (spec: string): Promise<void> => {
  const { text, json } = await runConfigValidate(spec)
  expect(text).toMatch(/cluster\.yaml:\d+:\d+/)
  expect(text + json).not.toMatch(/s3cr3t|8675309/)
}

const fields = {
  'spec.registries.*.password': 'registries:\n  a.example:\n    username: me\n    password: ',
  'spec.proxy.password': 'proxy:\n  url: http://a.example\n  username: me\n  password: ',
  'spec.addons.charts[].secretValues.*':
    'addons:\n  charts:\n  - name: a\n    secretValues:\n      a.b: ',
  'spec.metrics.statsPage.password': 'metrics:\n  enabled: true\n  statsPage:\n    password: ',
}

it('every secret field is in this test', () => {
  expect(fieldTable().flatMap(({ path, type }) => (type === secretType ? [path] : []))).toEqual(
    Object.keys(fields),
  )
})

describe.each(Object.entries(fields))('%s', (_, prefix) => {
  it('as text names where it belongs', async () => {
    expect(await runConfigValidate(`${prefix}s3cr3t`)).toMatchObject({
      codes: ['Q1005'],
      text: expect.stringContaining('{ env: NAME }'),
    })
  })

  const values = [
    's3cr3t',
    '8675309',
    '[s3cr3t]',
    '{s3cr3t}',
    '{ value: s3cr3t }',
    '{ env: A, value: s3cr3t }',
    '\n          s3cr3t',
  ]

  const invalidYaml = [
    '*s3cr3t',
    '|s3cr3t',
    '@s3cr3t',
    '!a!s3cr3t',
    '"s3cr3t',
    'a: s3cr3t',
    '\ns3cr3t',
    '\u201cs3cr3t\u201d',
  ]

  it.each([...values, ...invalidYaml])('as %j is not printed', (value) =>
    expectHidden(prefix + value),
  )
})

it.each([
  'proxy: http://me:s3cr3t@a.example',
  'proxy: { url: "http://me:s3cr3t@a.example" }',
  'proxy: { url: "me:s3cr3t@a.example" }',
  'proxy: { url: "http://a.example", username: "me:s3cr3t" }',
  'proxy: { url: [], password: s3cr3t }',
  'proxy: { pasword: s3cr3t }',
  'proxy: { password:s3cr3t }',
  'proxy: { password: a,s3cr3t }',
  'registries: { "me:s3cr3t@a.example": {} }',
  'registries: { a.example: { auth: s3cr3t } }',
  'registries: { a.example: "me:s3cr3t" }',
  'registries: { a.example: { mirrors: "https://s3cr3t@b.example" } }',
  'addons: { charts: [{ name: a, repository: "https://me:s3cr3t@a.example" }] }',
  'addons: { charts: [{ name: a, secretValues: a=s3cr3t }] }',
  'endpoint: { address: 10.99.0.10, name: "https://s3cr3t@a.example" }',
  'etcd: { external: { endpoints: ["https://me:s3cr3t@a.example:2379"], caFile: a, certFile: a, keyFile: LS0tLS1CRUdJTis3cr3t } }',
  'ssh: { password: s3cr3t }',
  'ssh:\n  identityFile: |\n    -----BEGIN OPENSSH PRIVATE KEY-----\n    s3cr3t',
  'backup: { folder: /mnt, recipients: [AGE-SECRET-KEY-1s3cr3t] }',
  'backup: { secretAccessKey: s3cr3t }',
  'bootstrapTokens: [{ token: s3cr3t }]',
])('the secret in %j is not printed', expectHidden)

it.each(['proxy:\n  password: s3cr3t\n  quux: 1', 'proxy: { password: { env: A }, quux: 1 }'])(
  'a line without a secret is shown: %j',
  async (spec) => {
    expect((await runConfigValidate(spec)).text).toMatch(/\d \| .*quux: 1/)
  },
)
