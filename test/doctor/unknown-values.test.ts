import { describe, expect, it } from 'vitest'
import {
  diagnoseRepository,
  keepalived,
  keepalivedPath,
  listFindings,
  listUnexamined,
  repository,
} from './ansible/support/repository.js'
import { runDoctorAsJson, useFileDirectories } from './support/run-doctor.js'

const createDirectory = useFileDirectories()
const untracked = keepalived.replace(/ {2}track_script \{[^}]*\}\n/, '')

describe.each(['', null])('a variable that is still %j', (empty) => {
  it.each(['vip', 'port', 'router_id'])('leaves the findings as they are: %s', (name) => {
    const variables = { vip: '192.0.2.100', port: 8443, idle: '10s' }
    const build = (changes) =>
      repository({
        'inventory/group_vars/all.yml': { ...variables, ...changes },
        [keepalivedPath]: untracked,
      })

    expect(listFindings(build({}))).toContain('error keepalived/no-tracking address.j2:6')
    expect(listFindings(build({ [name]: empty }))).toEqual(listFindings(build({})))
  })

  it('is named', () =>
    expect(
      listUnexamined(repository({ 'inventory/group_vars/all.yml': { vip: empty, port: 8443 } })),
    ).toEqual([
      `${keepalivedPath}:12: keepalived/peer-mismatch was skipped, because the value of vip is unknown`,
    ]))

  it('is no gap if it holds optional text', () => {
    const files = repository({
      'inventory/group_vars/balancers.yml': { extra_lines: empty },
      [keepalivedPath]: `${keepalived}{{ extra_lines }}\n`,
    })

    expect(diagnoseRepository(files)).toMatchObject({ findings: [], unexamined: [] })
  })
})

it('applies the rules to an instance whose list of addresses is empty', () => {
  const files = { 'k8s/keepalived.conf': untracked.replace('{{ vip }}', '# yours') }

  expect(listFindings(files)).toEqual(['error keepalived/no-tracking keepalived.conf:6'])
  expect(listUnexamined(files).join()).toContain('the value of virtual_ipaddress is unknown')
})

const configurations = {
  '/etc/keepalived/keepalived.conf': (value) => `vrrp_instance k8s {
  nopreempt
  interface ${value}
  virtual_router_id 9
  virtual_ipaddress {
    192.0.2.100
  }
}`,
  '/etc/haproxy/haproxy.cfg': (value) => `listen k8s
  bind :8443
  mode tcp
  timeout connect 1s
  timeout client 5s
  timeout server 1h
${[1, 2, 3].map((n) => `  server cp-${n} ${n === 1 ? value : `192.0.2.${n}`}:6443 check`).join('\n')}`,
  '/etc/nginx/nginx.conf': (value) => `stream {
  upstream k8s {
    server ${value}:6443;
    server 192.0.2.2:6443;
    server 192.0.2.3:6443;
  }
  server {
    listen 8443;
    proxy_pass k8s;
  }
}`,
  '/etc/systemd/system/kube-apiserver.service': (value) => `[Service]
ExecStart=/usr/bin/kube-apiserver --advertise-address=${value} --etcd-servers=https://127.0.0.1:2379`,
}

describe.each(Object.entries(configurations))('a here-document for %s', (path, build) => {
  const toScript = (value) => ({ 'install.sh': `cat > ${path} <<EOF\n${build(value)}\nEOF\n` })

  it.each([
    `\${NAMES[\${index}]}`,
    `\${NAME#*=}`,
    `\${!name}`,
    `\${NAME:-\${OTHER}}`,
    "$(ip route | awk '/default/ {print $5}')",
    '$(( base + 1 ))',
    '`hostname -i`',
  ])('reads %s like a plain variable', (value) => {
    const expected = listFindings(toScript('$NAME'))

    expect(expected).not.toEqual([])
    expect(listFindings(toScript(value))).toEqual(expected)
    expect(listUnexamined(toScript(value)).join()).not.toMatch(/keyword/)
  })
})

it('does not patch a line whose command it has replaced', async () => {
  const text = configurations['/etc/haproxy/haproxy.cfg']('$(dig +short a)').replaceAll(
    ' check',
    ' check maxconn 10',
  )
  const directory = createDirectory({ 'a.sh': `cat > haproxy.cfg <<EOF\n${text}\nEOF\n` })
  const { patch } = await runDoctorAsJson(directory, '.', '--diff')

  expect(patch.text).toContain('+  timeout client 1h')
  expect(patch.text).not.toContain('{dig}')
})

it('keeps the byte order mark of a script in the context of a patch', async () => {
  const haproxy = 'listen api\n  bind :6443\n  mode tcp\n  timeout client 50s\n'
  const servers = '  server a 192.0.2.1:6443 check\n  server b 192.0.2.2:6443 check\n'
  const script = `\uFEFFcat > haproxy.cfg <<EOF\n${haproxy}${servers}EOF\n`
  const { patch } = await runDoctorAsJson(createDirectory({ 'a.sh': script }), '.', '--diff')

  expect(patch.text).toContain('\n \uFEFFcat > haproxy.cfg')
  expect(patch.text).toContain('+  timeout client 1h')
})

describe('keepalived.conf', () => {
  const instance = configurations['/etc/keepalived/keepalived.conf']('eth0')

  it.each([
    instance.replace('eth0', `\${NICS[\${n}]}`),
    `{# Holds the\n  address #}\n${instance}`,
    `{% set peers = groups.all\n  | list %}\n${instance}`,
    instance.replace('eth0', '{{ nic\n  | default("eth0") }}'),
  ])('has no invalid keyword in %j', (text) =>
    expect(listUnexamined({ 'keepalived.conf': text })).toEqual([]),
  )

  it('names a variable that stands for lines', () =>
    expect(
      listUnexamined({ 'keepalived.conf': instance.replace('nopreempt', '$EXTRA') }),
    ).toContain('keepalived.conf:2: the value of EXTRA is unknown'))

  it('still names a misspelt keyword', () =>
    expect(listUnexamined({ 'keepalived.conf': instance.replace('nopreempt', 'nopremt') })).toEqual(
      ['keepalived.conf:2: keepalived does not accept this keyword here'],
    ))
})

describe('real servers in a shell variable', () => {
  const server = '\n  real_server $address 6443 {\n    SSL_GET {\n      retry 5\n    }\n  }'
  const toScript = (assignment) => ({
    'lvs.sh': `for address in "$@"; do\n${assignment}\ndone\necho """\nvirtual_server 192.0.2.100 6443 {\n  delay_loop 30\n$POOL\n}\n""" > keepalived.conf\n`,
  })

  it.each([`POOL="$POOL${server}"`, `POOL+="${server}"`])('are examined: %j', (assignment) => {
    expect(listFindings(toScript(assignment))).toEqual([
      'error keepalived/slow-server-check lvs.sh:11',
    ])
    expect(listUnexamined(toScript(assignment))).toEqual([])
  })

  it('are named if the script does not show them', () =>
    expect(listUnexamined(toScript('POOL=$(render)'))).toEqual([
      'lvs.sh:7: the value of POOL is unknown',
    ]))
})
