import { describe, expect, it } from 'vitest'
import { compareThreeWay, diffLines } from '../../../src/steps/edits/compare.js'
import { readFileVersions, withRecords } from '../../../src/steps/edits/last-written.js'
import { FakeMachine } from '../../support/fake-machine.js'

describe('three versions of a file', () => {
  const decide = (
    written: string | undefined,
    live: string | undefined,
    desired: string,
    overwrite = false,
  ) => {
    const { action, setAside, edit } = compareThreeWay(
      '/f',
      { written, live, desired },
      { overwrite },
    )
    return [action, setAside, edit?.kept]
  }

  it.each([
    ['is as desired', 'a', 'b', 'b', ['none', false, undefined]],
    ['is as written', 'a', 'a', 'b', ['write', false, undefined]],
    ['is missing', 'a', undefined, 'a', ['write', false, undefined]],
    ['is empty', 'a', '\n', 'a', ['write', false, undefined]],
    ['is edited', 'a', 'mine', 'a', ['keep', false, true]],
    ['is edited, and quorate has a new version', 'a', 'mine', 'b', ['write', true, false]],
    ['has no record', undefined, 'older', 'b', ['write', true, undefined]],
  ])('that %s', (_, written, live, desired, expected) =>
    expect(decide(written, live, desired)).toEqual(expected),
  )

  it('revert a kept edit with --overwrite', () =>
    expect(decide('a', 'mine', 'a', true)).toEqual(['write', true, false]))

  it('show the edit and the change separately', () => {
    const { edit, difference } = compareThreeWay('/f', {
      written: 'a\n',
      live: 'a\nmine\n',
      desired: 'b\n',
    })

    expect(edit?.lines).toEqual(['@@ -1,1 +1,2 @@', ' a', '+mine'])
    expect(difference?.lines).toEqual(['@@ -1,2 +1,1 @@', '-a', '-mine', '+b'])
  })

  it.each([0, 1, 2, 3])(
    'show no edit after a write that was interrupted after %i files',
    async (count) => {
      const machine = new FakeMachine('m', '')
      await machine.write(withRecords([{ path: '/f', content: 'first' }]))
      await machine.write(withRecords([{ path: '/f', content: 'second' }]).slice(0, count))

      for (const desired of ['first', 'second', 'third']) {
        expect(
          compareThreeWay('/f', { ...(await readFileVersions(machine, '/f')), desired }).edit,
          desired,
        ).toBeUndefined()
      }
    },
  )
})

describe('a difference', () => {
  it.each([
    '-----BEGIN EC PRIVATE KEY-----\ns3cr3t\n-----END EC PRIVATE KEY-----',
    '    client-key-data: s3cr3t',
    '    token: s3cr3t',
    '    auth_pass s3cr3t',
    '  stats auth admin:s3cr3t',
    '  user admin insecure-password s3cr3t',
    '  http-request set-header Authorization "Basic s3cr3t"',
    'user = "id:s3cr3t"',
    "  password = 's3cr3t'",
    "  auth = 's3cr3t'",
    'Environment="AWS_SECRET_ACCESS_KEY=s3cr3t"',
    'Environment=HTTPS_PROXY=http://me:s3cr3t@proxy:3128',
    '    - --oidc-client-secret=s3cr3t',
    '{"password":"s3cr3t"}',
    '- name: DB_PASSWORD\n  value: s3cr3t',
    'password: |\n  first\n\n  s3cr3t',
    'join s3cr3t.0123456789abcdef',
    'key: s3cr3tAAAAbbbbCCCCddddEEEEffff0000111122=',
  ])('hides the secret in %j', (text) => {
    const content = `first\n${text}\nlast: 1\n`
    const secretDiff = diffLines(content, content.replace('s3cr3t', 's3cr3u'))
    expect(secretDiff.map((line) => line[0])).toEqual(expect.arrayContaining(['-', '+']))

    const contextDiff = diffLines(content, content.replace('last: 1', 'last: 2'))
    expect(contextDiff).toContain('+last: 2')
    expect(
      [...diffLines('', content), ...diffLines(content, ''), ...secretDiff, ...contextDiff].join(
        '\n',
      ),
    ).not.toMatch(/s3cr3/)
  })

  it.each([
    '- --tls-private-key-file=/etc/kubernetes/pki/apiserver.key',
    '- --kubelet-client-key=/etc/kubernetes/pki/apiserver-kubelet-client.key',
    '- --enable-bootstrap-token-auth=true',
    '- key: node-role.kubernetes.io/control-plane',
    'authorization:',
    '  server cp-1 10.99.0.21:6443 check',
  ])('shows %j', (line) => expect(diffLines('', `${line}\n`)).toContain(`+${line}`))

  it('contains no control characters', () =>
    expect(diffLines('', '\u001b[2J\n')).toContain('+?[2J'))
})
