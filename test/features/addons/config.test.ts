import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { loadCluster } from '../../../src/config/load.js'
import { readChartInput } from '../../../src/features/addons/steps/chart-input.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import { problemCodes } from '../../../src/model/problem-codes.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-addons-'))
afterAll(() => rmSync(dir, { recursive: true }))
mkdirSync(join(dir, 'chart'))

const files = {
  'chart/Chart.yaml': 'name: app\n',
  'secret.yaml':
    'apiVersion: v1\nkind: Secret\nmetadata: { name: a }\nstringData: { word: of-the-manifest }\n',
  'values.yaml': 'word: of-the-values\n',
  'broken.yaml': 'word: "of-the-broken-file\n',
  'off.yaml': '# switched off\n',
  'empty.yaml': '',
  'loose.yaml': 'word: "of-the\nloose-file"\n',
  'other-group.yaml': 'apiVersion: example.com/v1\nkind: Secret\nmetadata: { name: a }\n',
  word: 'of-the-file\n',
}

for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text)

const load = (addons) => {
  const machines = [1, 2, 3].map((n) => ({
    name: `m-${n}`,
    address: `10.99.0.2${n}`,
    roles: ['control-plane', 'etcd', 'worker', 'balancer'],
  }))

  const spec = { endpoint: { address: '10.99.0.10' }, addons, machines }
  return loadCluster(
    stringify({
      apiVersion: 'quorate.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name: 'demo' },
      spec,
    }),
    join(dir, 'c.yaml'),
  )
}

const chart = (fields) => ({ charts: [{ name: 'app', ...fields }] })

describe('add-ons in the cluster file', () => {
  it('keep their secrets out of the cluster and out of the arguments of helm', async () => {
    const values = { auth: { user: 'me', port: 5 } }
    const fields = {
      path: 'chart',
      valuesFiles: ['values.yaml'],
      values,
      secretValues: { 'auth.word': { file: 'word' } },
    }

    const { cluster, problems } = load({ manifests: ['secret.yaml'], ...chart(fields) })
    expect(problems).toEqual([])

    const { args, stdin, digest } = await readChartInput(cluster.addons.charts[0])
    expect(JSON.stringify([cluster, args])).not.toContain('of-the-')
    expect([args[0], JSON.parse(stdin)]).toEqual([
      join(dir, 'chart'),
      { auth: { user: 'me', port: 5, word: 'of-the-file' } },
    ])

    writeFileSync(join(dir, 'chart/values.yaml'), 'a: 1\n')
    expect((await readChartInput(cluster.addons.charts[0])).digest).not.toBe(digest)
  })

  it.each(['off.yaml', 'other-group.yaml'])('accept the manifest %s', (name) => {
    expect(load({ manifests: ['secret.yaml', name] }).problems).toEqual([])
  })

  it('accept values that only helm reads, and hide them', async () => {
    const { cluster } = load(chart({ path: 'chart', valuesFiles: ['loose.yaml'] }))
    expect((await readChartInput(cluster.addons.charts[0])).secrets).toEqual(['of-the loose-file'])
  })

  it.each([
    ['https://example.com/all.yaml', 'a URL'],
    ['chart', 'a directory'],
    ['empty.yaml', 'an empty file'],
  ])('say what a manifest is instead of %s', (path, description) => {
    expect(load({ manifests: [path] }).problems).toMatchObject([
      { data: { found: description, expected: expect.stringContaining('YAML or JSON file') } },
    ])
  })

  it.each(['users[0].password', 'users.0.password', 'grafana\\.ini.password'])(
    'refuse the secret value %s, which no chart would get',
    (name) => {
      const { problems } = load(
        chart({
          path: 'chart',
          values: { users: [{}] },
          secretValues: { [name]: { file: 'word' } },
        }),
      )

      expect(problems).toMatchObject([
        { severity: 'error', data: { found: name, about: expect.stringContaining('valuesFiles') } },
      ])
      expect(getProblemTexts(problems[0]).remedy).toMatch(/use a file in valuesFiles$/)
    },
  )

  it.each([
    [{ manifests: ['gone.yaml'] }, 'unreadable-referenced-file', 'manifests[0]'],
    [{ manifests: ['broken.yaml'] }, 'unreadable-referenced-file', 'manifests[0]'],
    [{ manifests: ['secret.yaml', 'secret.yaml'] }, 'addon-repeated', 'manifests[1]'],
    [chart({ path: 'gone' }), 'unreadable-referenced-file', 'charts[0].path'],
    [
      chart({ path: 'chart', valuesFiles: ['broken.yaml'] }),
      'unreadable-referenced-file',
      'charts[0].valuesFiles[0]',
    ],
    [chart({ path: '.' }), 'chart-source-unclear', 'charts[0]'],
    [chart({ chart: 'app', version: '1.0.0' }), 'chart-source-unclear', 'charts[0]'],
    [chart({ chart: 'mine/app', version: '^1.0.0' }), 'chart-source-unclear', 'charts[0]'],
  ])('refuse %j', (addons, name, field) => {
    const { problems } = load(addons)
    expect(problems.map(({ code, at }) => [code, at.path])).toEqual([
      [problemCodes[name], `spec.addons.${field}`],
    ])
    expect(JSON.stringify(problems)).not.toContain('of-the-')
  })

  it.each([
    { chart: '--post-renderer=x' },
    { chart: 'oci://me:word@host/app' },
    { chart: 'app', repository: 'https://me:word@host/' },
  ])('refuse a flag or a login as the source: %j', (fields) =>
    expect(load(chart({ version: '1.0.0', ...fields })).cluster).toBeUndefined(),
  )
})
