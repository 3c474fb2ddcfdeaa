import { X509Certificate } from 'node:crypto'
import { expect, it } from 'vitest'
import { parse } from 'yaml'
import { runCli } from '../../src/cli/run.js'
import { lifetimes } from '../../src/config/lifetimes.js'
import { userKubeconfig } from '../../src/operate/commands/user-kubeconfig.js'
import { generateCa } from '../../src/pki/issue.js'
import { renderKubeconfig } from '../../src/pki/kubeconfig.js'
import { issueKubeconfig, parseUserRequest } from '../../src/pki/user-kubeconfig.js'
import { recorder } from '../cli/support/terminal.js'

const now = Date.parse('2030-01-01T00:00:00Z')

const issue = async (request, caCreatedMs = now) => {
  const ca = await generateCa('kubernetes', caCreatedMs)
  const admin = renderKubeconfig('demo', 'https://10.0.0.1:6443', ca.cert, {
    name: 'admin',
    credentials: ca,
  })

  return {
    admin,
    ...(await issueKubeconfig(
      parseUserRequest({ user: 'alice', groups: [], ttl: '8h', ...request }),
      admin,
      ca,
      now,
    )),
  }
}

it.each([
  ['30m', '2030-01-01T00:30:00.000Z'],
  ['8h', '2030-01-01T08:00:00.000Z'],
  ['30d', '2030-01-31T00:00:00.000Z'],
])('expires after %s', async (ttl, expiry) => {
  expect((await issue({ ttl })).expires).toBe(expiry)
})

it('expires with its CA', async () => {
  expect((await issue({}, now - lifetimes.caMs + 3_600_000)).expires).toBe(
    '2030-01-01T01:00:00.000Z',
  )
})

it("keeps a name as text, and has the server but not the key of the administrator's file", async () => {
  const { text, admin } = await issue({ user: 'Zoë: #1', groups: ['dev', 'ops', 'dev'] })
  const { users, clusters } = parse(text)
  expect(users.map(({ name }) => name)).toEqual(['Zoë: #1@demo'])
  expect(new X509Certificate(atob(users[0].user['client-certificate-data'])).subject).toBe(
    'O=dev\nO=ops\nCN=Zoë: #1',
  )
  expect(clusters).toEqual(parse(admin).clusters)
  expect(text).not.toContain(parse(admin).users[0].user['client-key-data'])
})

it.each([
  [['--user', 'a', '--group', 'system:masters'], 'would have all rights'],
  [['--user', 'a', '--group', 'dev', '--group', 'system:nodes'], 'reserved'],
  [['--user', 'system:node:w-1'], 'reserved'],
  [['--user', 'system:serviceaccount:kube-system:default'], 'reserved'],
  [['--user', 'kube-apiserver-kubelet-client'], 'reserved'],
  [['--user', ''], 'is empty'],
  [['--user', 'a\nb'], 'invisible'],
  [['--user', 'a', '--group', 'dev,ops'], 'repeat --group'],
  [['--user', 'a', '--ttl', '8'], '30m, 8h or 7d'],
  [['--user', 'a', '--ttl', '0h'], '30m, 8h or 7d'],
  [['--user', 'a', '--ttl', '31d'], 'at most 30d'],
  [['--group', 'dev'], 'need --user'],
  [['--ttl', '1h'], 'need --user'],
  [['--user', 'a', '--path'], 'no path'],
])('refuses %j', async (flags, output) => {
  const [out, err] = [recorder(), recorder()]
  const load = { operations: async () => ({ userKubeconfig }) }
  const host = {
    out,
    err,
    env: { QUORATE_FILE: 'absent.yaml' },
    cwd: '/',
    signal: new AbortController().signal,
    nowMs: () => 0,
    load,
  }

  expect(await runCli(['kubeconfig', ...flags], host)).toBe(2)
  expect(err.text().replace(/\s+/g, ' ')).toContain(output)
  expect(out.text()).toBe('')
})
