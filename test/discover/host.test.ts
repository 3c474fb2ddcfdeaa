import { describe, expect, it } from 'vitest'
import { findHostComponents } from '../../src/discover/components.js'
import { hideSecrets } from '../../src/discover/hide-secrets.js'
import { parseHostFacts } from '../../src/discover/host-facts.js'

it.each([
  'users:\n- user:\n    client-key-data: >-\n      s3cret\n      s3cret\n  name: u\n',
  '{"kind":"Config","users":[{"user":{"token":"s3cret"}}]}\n',
  'users:\n- user:\n    exec:\n      env:\n      - {name: KEY, value: s3cret}\n',
  'a\n-----BEGIN RSA PRIVATE KEY-----\ns3cret\n-----END RSA PRIVATE KEY-----\nb\n',
])('hides the secret of %j, and keeps its lines', (text) => {
  expect(hideSecrets(text)).not.toContain('s3cret')
  expect(hideSecrets(text).split('\n')).toHaveLength(text.split('\n').length)
})

it('drops a kubeconfig whose secrets cannot be found', () =>
  expect(hideSecrets('users:\n- user: {token: "s3cret\n')).toBeUndefined())

describe('components', () => {
  const processLine = (pid: number, location: string, cgroup: string, ...argv: string[]) =>
    [
      'process',
      pid,
      argv[0].split(':')[0],
      location,
      `0::/${cgroup}`,
      '',
      '/',
      Buffer.from(argv.join('\0')).toString('base64'),
      '',
    ].join('\t')

  const unitLines = (name: string, pid: number) =>
    [`Id=${name}`, 'LoadState=loaded', 'UnitFileState=enabled', `MainPID=${pid}`, ''].map(
      (property) => `unit\t${property}`,
    )

  const findComponents = (lines: string[], manifests = []) =>
    findHostComponents(parseHostFacts(lines.join('\n')), manifests).map(({ process, runs }) => ({
      ...process,
      runs,
    }))

  const manifest = {
    path: '/m/haproxy.yaml',
    text: JSON.stringify({
      spec: {
        containers: [
          {
            image: 'haproxy:2.8',
            volumeMounts: [{ name: 'c', mountPath: '/usr/local/etc/haproxy/haproxy.cfg' }],
          },
        ],
        volumes: [{ name: 'c', hostPath: { path: '/srv/lb.cfg' } }],
      },
    }),
  }

  it('in a static pod have the paths of the host, also while they are stopped', () => {
    const running = processLine(
      7,
      'container',
      'kubepods/x',
      'haproxy',
      '-f',
      '/usr/local/etc/haproxy/haproxy.cfg',
    )

    expect(findComponents([running], [manifest])).toMatchObject([
      { manifest: manifest.path, configs: ['/srv/lb.cfg'], runs: true },
    ])
    expect(findComponents([], [manifest])).toMatchObject([
      { configs: expect.arrayContaining(['/srv/lb.cfg']), runs: false },
    ])
  })

  it('in the pod of an application are left out', () => {
    expect(
      findComponents([
        processLine(7, 'container', 'kubepods/x', 'nginx: master process nginx -c /a'),
      ]),
    ).toEqual([])
  })

  it('that were started by hand do not get the systemd unit of the SSH session', () => {
    const lines = [
      processLine(7, 'host', 'ssh.service', 'haproxy'),
      processLine(8, 'host', 'lb.service', 'nginx: master process nginx -c /a'),
    ]

    const [haproxy, nginx] = findComponents([
      ...lines,
      ...unitLines('ssh.service', 3),
      ...unitLines('lb.service', 8),
    ])

    expect(haproxy.unit).toBeUndefined()
    expect(nginx).toMatchObject({ unit: 'lb.service', configs: ['/a'] })
  })
})
