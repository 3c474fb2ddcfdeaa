import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { bugReport } from '../../src/operate/bug-report/collect.js'

const [inFile, inVariable, inValues, inComment] = ['correct horse', 'b@ttery/staple', 'tr0ub4dor', 'letmein']
const key = '-----BEGIN PRIVATE KEY-----\nc2hvcnQga2V5\n-----END PRIVATE KEY-----'
const text = `apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: { name: planted }
spec:
  endpoint: { address: 10.99.0.21 }
  balancer: node-local
  machines:
    - { name: m-1, address: 10.99.0.21, roles: [control-plane, etcd, worker] } # the console: ${inComment}
  registries:
    localhost:5000:
      username: ci
      password:
        file: login
  proxy:
    url: http://127.0.0.1:3128
    username: ci
    password:
      env: PLANTED
  addons:
    charts:
      - name: shop
        chart: oci://localhost:5000/shop
        version: 1.0.0
        values: { db: ${inValues} }
`
let dir: string

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-report-'))
  vi.stubEnv('QUORATE_STATE', join(dir, 'state')).stubEnv('PLANTED', inVariable)
  writeFileSync(join(dir, 'login'), `${inFile}\n`)
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(dir, { recursive: true })
})

const reportOf = async (clusterFile: string) => {
  const [file, path] = [join(dir, 'cluster.yaml'), join(dir, 'report.tar.gz')]
  writeFileSync(file, clusterFile)
  const report = await bugReport(file, path, { emit: () => {}, signal: new AbortController().signal })
  expect(statSync(path).mode & 0o777).toBe(0o600)
  const content = String(execFileSync('tar', ['-xOzf', path]))
  for (const secret of [inFile, inVariable, encodeURIComponent(inVariable), btoa(inFile), inValues, inComment, 'c2hvcnQga2V5'])
    expect(content).not.toContain(secret)
  return { ...report, content }
}

it('has the file and the journal of a cluster that does not run, without the planted secrets', async () => {
  const said = [
    `denied for ${inFile}`,
    `GET /?q=${encodeURIComponent(inVariable)}`,
    btoa(inFile),
    `FATAL ${inValues}`,
    key,
    'an ordinary note',
  ]
  mkdirSync(join(dir, 'state/journal'), { recursive: true })
  writeFileSync(join(dir, 'state/journal/lab-planted.ndjson'), `{"cut\n${said.map((text) => `${JSON.stringify({ text })}\n`).join('')}`)
  const { files, missing, content } = await reportOf(text)
  expect(files, missing.join()).toEqual(['versions.json', 'cluster.yaml', 'journal.ndjson', 'missing.txt'])
  expect(missing.map((what) => what.split(':')[0]).sort()).toEqual(['the checks', 'the logs of m-1'])
  for (const kept of ['{"text":"an ordinary note"}', '{"text":"denied for (hidden)"}', 'address: 10.99.0.21'])
    expect(content).toContain(kept)
})

it('has only the field names of a file that is not YAML, and the reason', async () => {
  const { files, missing, content } = await reportOf(text.replace('values: {', 'values: {{['))
  expect(files).toEqual(['versions.json', 'cluster.yaml', 'missing.txt'])
  expect(missing).toEqual([expect.stringMatching(/^the cluster: /)])
  expect(content).toContain('\n  balancer:\n')
})
