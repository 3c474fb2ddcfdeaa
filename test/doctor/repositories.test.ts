import { describe, expect, it } from 'vitest'
import { limits } from '../../src/doctor/limits.js'
import { keepalivedConf, validKeepalivedParts } from './keepalived/support/configs.js'
import { virtualServer } from './support/anonymous-files.js'
import { doctor, runDoctorAsJson, useFileDirectories } from './support/run-doctor.js'
import { sample } from './support/samples.js'

const createDirectory = useFileDirectories()
const diagnoseFiles = (files, ...args: string[]) =>
  runDoctorAsJson(createDirectory(files), '.', ...args)

const summarize = async (files) =>
  (await diagnoseFiles(files)).findings.map(
    ({ severity, rule, at }) => `${severity} ${rule} ${at.file}:${at.line}`,
  )

const haproxy = (...edits) => sample('haproxy/haproxy.cfg', ...edits).text
/** Its mistake is in line 7. */
const shortTimeoutConfig = haproxy('client 1h', 'client 9s')
const indent = (text: string, prefix: string): string => text.replace(/^(?=.)/gm, prefix)

describe('a configuration in another file', () => {
  it.each([
    [
      'setup.sh',
      9,
      `#!/bin/sh\ncat > /etc/haproxy/haproxy.cfg <<'EOF'\n${shortTimeoutConfig}EOF\nsystemctl restart haproxy\n`,
    ],
    [
      'tabs.sh',
      8,
      `sudo tee /etc/haproxy/haproxy.cfg >/dev/null <<-END\n${indent(shortTimeoutConfig, '\t')}\tEND\n`,
    ],
    [
      'Vagrantfile',
      9,
      `inline: <<-SHELL\n  cat <<E >lb.cfg\n${indent(shortTimeoutConfig, '  ')}  E\nSHELL\n`,
    ],
    [
      'map.yaml',
      11,
      `apiVersion: v1\nkind: ConfigMap\ndata:\n  haproxy.cfg: |\n${indent(shortTimeoutConfig, '    ')}  other: text\n`,
    ],
    [
      'compose.yml',
      11,
      `services: {}\nconfigs:\n  lb:\n    content: |\n${indent(shortTimeoutConfig, '      ')}`,
    ],
    ['guide.md', 9, `# Balancer\n\`\`\`text\n${shortTimeoutConfig}\`\`\`\n`],
    [
      'windows.md',
      10,
      `1. Write:\n   ~~~\n   $ cat haproxy.cfg\n${indent(shortTimeoutConfig, '   ')}   $ ls\n   ~~~\n`.replaceAll(
        '\n',
        '\r\n',
      ),
    ],
    ['script.md', 9, `\`\`\`sh\ncat <<EOF > haproxy.cfg\n${shortTimeoutConfig}EOF\n\`\`\`\n`],
  ])('is found in %s, with the line %i of that file', async (path, line, text) => {
    const { findings, examined, unexamined } = await diagnoseFiles({ [path]: text })

    expect(findings).toMatchObject([
      {
        rule: 'haproxy/idle-tiny',
        severity: 'error',
        at: { file: path, line },
        source: 'timeout client 9s',
      },
    ])
    expect(findings[0].correction[0]).toBe(`# Add after line ${line + 3}:`)
    expect(examined).toEqual([{ file: path, programs: ['haproxy'] }])
    expect(unexamined).toMatchObject(path === 'Vagrantfile' ? [{ what: path }] : [])
  })

  it('is evaluated with the script that the same file writes', async () => {
    const conf = keepalivedConf({ script: ['script /etc/keepalived/check.sh'] })
    const text = `cat >/etc/keepalived/keepalived.conf <<E\n${conf}E\ncat >/etc/keepalived/check.sh <<E\npidof haproxy\nE\n`

    expect(await summarize({ 'lb.sh': text })).toEqual(['error keepalived/process-check lb.sh:7'])
  })

  it('is compared with the other balancer on the same page', async () => {
    const block = (priority: number) =>
      `\`\`\`\n${keepalivedConf({ script: [...validKeepalivedParts.script, 'weight -2'] }, priority)}\`\`\`\n`

    const { findings } = await diagnoseFiles({ 'docs/lb.md': block(150) + block(100) })
    expect(findings[0]).toMatchObject({ rule: 'keepalived/weight-too-small', severity: 'error' })
    expect(findings[0].message).toContain('of line 25 of docs/lb.md.')
  })

  it('has no syntax error if it may be an excerpt', async () => {
    const broken = haproxy('mode tcp', 'mode tpc')
    expect(
      await summarize({ 'a.md': `\`\`\`\n${broken}\`\`\`\n`, 'b.sh': `cat <<E\n${broken}E\n` }),
    ).toEqual(['error haproxy/broken b.sh:6', 'warning haproxy/broken a.md:6'])
  })

  it('is silenced by a comment in the outer file', async () => {
    expect(
      await summarize({
        'a.sh': `# quorate-doctor: ignore haproxy/idle-tiny\ncat <<E\n${shortTimeoutConfig}E\n`,
      }),
    ).toEqual([])
  })

  it('has the limits of every file', async () => {
    const delimiters = Array.from({ length: limits.nesting + 2 }, (_, i) => `E${i}`)
    const { findings, unexamined } = await diagnoseFiles({
      'many.sh': `cat <<E\n${shortTimeoutConfig}E\n`.repeat(limits.embedded + 1),
      'deep.sh': [
        ...delimiters.map((delimiter) => `cat <<${delimiter}`),
        shortTimeoutConfig,
        ...delimiters.toReversed(),
      ].join('\n'),
      'nested.sh': `cat <<E\nvirtual_server a {\n${'b {\n'.repeat(100)}E\n`,
      'open.sh': 'cat <<E\n'.repeat(100_000),
    })

    expect(findings).toEqual([])
    expect(unexamined.map(({ what, reason }) => `${what}: ${reason}`).sort()).toEqual([
      'deep.sh: it is nested more than 32 levels deep',
      'many.sh: it contains more than 200 files',
      'nested.sh: it is nested more than 32 levels deep',
    ])
  })
})

describe('a template', () => {
  const optional = (text: string): string => `{% if wanted %}\n${text}\n{% endif %}\n`

  it.each([
    [
      'another section',
      'frontend api',
      `${optional('frontend status\n  bind :{{ port }}')}frontend api`,
    ],
    ['a line that does not matter', '  mode tcp\n', `  mode tcp\n${optional('  log global')}`],
    ['a server', '  server c', `${optional('  server a 192.0.2.4:6443 check')}  server c`],
    ['an option of a server', '.3:6443 check', '.3:6443 check{% if spare %} backup{% endif %}'],
  ])('of haproxy is evaluated although it decides %s', async (_, from, to) => {
    const { findings, examined } = await diagnoseFiles({
      'haproxy.cfg.j2': shortTimeoutConfig.replace(from, to),
    })

    expect([findings.map(({ rule }) => rule), examined.length]).toEqual([['haproxy/idle-tiny'], 1])
  })

  it('does not count if it hides a part, and that is reported first', async () => {
    const directory = createDirectory({
      'haproxy.cfg.j2': haproxy(
        '  default-server',
        `${optional('  option tcp-check')}  default-server`,
      ),
    })

    const { status, out } = await doctor(directory, '.')
    expect([status, out]).toEqual([
      2,
      expect.stringMatching(/^Examined only in part\n {2}haproxy.cfg.j2: a template/),
    ])
    expect(out).not.toContain('No findings')
  })

  it('of etcd is filled in', async () => {
    const text = `{# Kubernetes\nneeds it #}\n[Service]\nRestart=always\nExecStart={{ bin }}/etcd \\\n  --listen-client-urls=http://{{ hostvars['a'].ip }}:2379 \\
${optional('  --force-new-cluster \\')}  --advertise-client-urls=http://{{ ip }}:2379 \\
  --initial-cluster={% for h in all %}{{ h }}=https://{{ h }}:2380{% endfor %}\n`
    expect(await summarize({ 'etcd.service.j2': text })).toEqual([
      'error etcd/plain-http etcd.service.j2:6',
      'warning etcd/unsafe-data etcd.service.j2:8',
    ])
  })

  it('of kubeadm lacks a field only if no part is hidden', async () => {
    const start =
      'apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nnetworking:\n  podSubnet: {{ pods }}\n'
    const conditionalTemplate = `${start}{% if one %}\n{% else %}\ncontrolPlaneEndpoint: api:6443\n{% endif %}\n`

    expect(await summarize({ 'a.yaml.j2': start, 'b.yaml.j2': conditionalTemplate })).toEqual([
      'error kubeadm/no-endpoint a.yaml.j2:2',
    ])
    expect(await diagnoseFiles({ 'b.yaml.j2': conditionalTemplate })).toMatchObject({
      examined: [],
      unexamined: [{ isPartial: true }],
    })
  })
})

describe('"No findings"', () => {
  it('is not printed for a proxy without a known backend for the API, which the user can name', async () => {
    const directory = createDirectory({
      'haproxy.cfg': shortTimeoutConfig
        .replaceAll('apiservers', 'cluster')
        .replaceAll('6443', '9000'),
    })
    expect(await doctor(directory, '.')).toMatchObject({
      status: 2,
      out: expect.stringMatching(/only its syntax.*--api-backend/),
    })
    expect(
      (await runDoctorAsJson(directory, '.', '--api-backend', 'cluster')).findings,
    ).toMatchObject([{ rule: 'haproxy/idle-tiny', severity: 'error' }])
  })

  it('is not printed for the unit of a kubelet that a drop-in completes', async () => {
    const diagnosis = await diagnoseFiles({
      'kubelet.service': '[Service]\nExecStart=/usr/bin/kubelet\nRestart=always\n',
    })
    expect(diagnosis).toMatchObject({
      findings: [],
      examined: [],
      unexamined: [{ reason: expect.stringContaining('drop-in') }],
    })
  })

  it('names other balancers, and counts unrelated files', async () => {
    const { unexamined, unrelated } = await diagnoseFiles({
      Caddyfile: ':443 {\n}\n',
      'envoy.yaml': 'static_resources:\n  clusters: []\n',
      'traefik.toml': '[entryPoints]\n',
      'logo.png': Buffer.alloc(2 * limits.fileBytes),
      program: Buffer.from([0]),
      LICENSE: 'text',
    })

    expect(unexamined.map(({ reason }) => reason)).toEqual(
      ['Caddy', 'Envoy', 'Traefik'].map((name) => `${name} is not supported`),
    )
    expect(unrelated).toBe(3)
  })
})

describe('an error', () => {
  const twoMemberUnit = sample('etcd/etcd.service', ',e3=https://10.0.0.3:2380', '').text

  it('needs evidence that the file serves Kubernetes, from the nearest directory that has any', async () => {
    const files = {
      'README.md': 'kubeadm',
      'a.md': 'Kubernetes',
      'db/README.md': 'Patroni',
      'db/etcd.service': twoMemberUnit,
    }

    expect(
      await summarize({
        ...files,
        'store/etcd.service': twoMemberUnit.replaceAll('10.0.0', '10.0.1'),
      }),
    ).toEqual(['error etcd/quorum store/etcd.service:14', 'warning etcd/quorum db/etcd.service:14'])
    expect((await diagnoseFiles({ 'etcd.service': twoMemberUnit })).findings[0].doubt).toBe(
      'Nothing shows that this file serves Kubernetes.',
    )
  })

  it.each([
    ['keepalived.conf.routes', 'keepalived.conf.simple', 'warning'],
    ['v1.28/keepalived.conf', 'v1.30/keepalived.conf', 'warning'],
    ['keepalived-master.conf', 'keepalived-backup.conf', 'error'],
    ['lb-1/keepalived.conf', 'lb-2/keepalived.conf', 'error'],
  ])(
    'needs evidence that %s and %s belong to one cluster: %s',
    async (firstPath, secondPath, severity) => {
      const { findings } = await diagnoseFiles({
        [firstPath]: keepalivedConf(validKeepalivedParts),
        [secondPath]: keepalivedConf(validKeepalivedParts).replace('id 51', 'id 52'),
      })

      expect(findings).toMatchObject([{ rule: 'keepalived/peer-mismatch', severity }])
    },
  )

  it('is a warning for a file of kubeadm that may only name a version', async () => {
    const text =
      'apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.33.0\n'
    expect(await summarize({ 'a.yaml': text })).toEqual(['warning kubeadm/no-endpoint a.yaml:2'])
  })
})

describe('in a repository', () => {
  it('a proxy without a virtual IP is a warning', async () => {
    const files = { 'README.md': 'A cluster', 'lb/haproxy.cfg': haproxy(), 'scripts/a.sh': '' }
    expect(await summarize(files)).toEqual(['warning keepalived/one-balancer lb/haproxy.cfg:13'])
    expect(await summarize({ ...files, 'scripts/a.sh': 'apt install keepalived' })).toEqual([])
  })

  it('the script of a role is found in its other directory', async () => {
    const conf = keepalivedConf({ script: ['script /etc/keepalived/check.sh'] })
    expect(
      await summarize({
        'lb/templates/keepalived.conf.j2': conf,
        'lb/files/check.sh': 'pidof haproxy',
      }),
    ).toEqual(['error keepalived/process-check lb/templates/keepalived.conf.j2:6'])
  })
})

describe('settings that are common in guides', () => {
  const page = (bind: string, login: string): string =>
    `${haproxy()}listen stats\n  bind ${bind}\n  mode http\n  stats uri /\n  stats auth ${login}\n`

  const listRules = async (text: string) =>
    (await diagnoseFiles({ 'keepalived.conf': text })).findings.map(({ rule }) => rule)

  it.each([
    [':9000', 'admin:admin123', 1],
    ['*:9000', 'ops:ops', 1],
    ['127.0.0.1:9000', 'admin:admin', 0],
    [':9000', 'admin:Xq7-pl0vw', 0],
  ])('a statistics page on %s with %s', async (bind, login, count) => {
    const { findings } = await diagnoseFiles({ 'haproxy.cfg': page(bind, login) })
    expect(findings).toMatchObject(
      Array(count).fill({ rule: 'haproxy/known-password', severity: 'warning' }),
    )
    expect(JSON.stringify(findings)).not.toContain(login)
  })

  it('a holder that preempts the address', async () => {
    expect(
      await listRules(keepalivedConf({ ...validKeepalivedParts, instance: ['state MASTER'] })),
    ).toEqual(['keepalived/takes-back'])
    expect(
      await listRules(
        keepalivedConf({ ...validKeepalivedParts, instance: ['state BACKUP', 'nopreempt'] }),
      ),
    ).toEqual([])
  })

  it('persistence', async () => {
    const text = virtualServer('SSL_GET {\nconnect_timeout 1\n}')
    expect([
      await listRules(text),
      await listRules(text.replace('\n', '\npersistence_timeout 50\n')),
    ]).toEqual([[], ['keepalived/persistence']])
  })
})

it('--fail-on warning fails for a warning', async () => {
  const directory = createDirectory({ 'haproxy.cfg': haproxy('client 1h', 'client 1m') })
  expect([
    (await doctor(directory, '.')).status,
    (await doctor(directory, '.', '--fail-on', 'warning')).status,
  ]).toEqual([0, 4])
})
