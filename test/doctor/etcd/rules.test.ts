import { describe, expect, it } from 'vitest'
import { diagnose, sample, summarizeDiagnosis } from '../support/samples.js'

const unit = (...edits) => sample('etcd/etcd.service', ...edits)
const variables = (...edits) => sample('etcd/etcd.conf', ...edits)
const yaml = (...edits) => sample('etcd/etcd.yaml', ...edits)
const pod = (...edits) => sample('etcd/pod.yaml', ...edits)
const thirdMember = ',e3=https://10.0.0.3:2380'
const stateFlag = '--initial-cluster-state=new'

describe('a correctly configured member', () => {
  it.each([unit(), variables(), yaml(), pod()])(
    'in $path has no finding, also with CRLF and another name',
    ({ path, text }) => {
      for (const file of [
        { path, text },
        { path: 'copy.txt', text: `\uFEFF${text.replaceAll('\n', '\r\n')}` },
      ]) {
        const { findings, examined, unexamined } = diagnose([file])
        expect([findings, unexamined]).toEqual([[], []])
        expect(examined[0].programs).toContain('etcd')
      }
    },
  )

  it.each([
    ['variables of a script', unit(/10\.0\.0\.1\b/g, '$ADDRESS', '--name e1', '--name $NAME')],
    ['placeholders', unit(/10\.0\.0\.1\b/g, '<node ip>')],
    ['a Jinja template', unit(thirdMember, '{% for m in members %},{{ m }}{% endfor %}')],
    ['further members in a variable', unit(`,e2=https://10.0.0.2:2380${thirdMember}`, ',$OTHERS')],
    ['discovery', unit(/--initial-cluster=.*/, '--discovery-srv=example.com \\')],
    ['a gateway', unit('/etcd \\', '/etcd gateway start \\', thirdMember, '')],
    [
      'a name for the advertised address',
      unit('peer-urls=https://10.0.0.1:2380 \\\n#', 'peer-urls=https://e1.example.com:2380 \\\n#'),
    ],
    [
      'certificates in a file that is not given',
      unit(/ {2}--cert-file.*\n/, '', 'Type=notify', 'EnvironmentFile=-/etc/default/etcd'),
    ],
    [
      'a file for a shell',
      variables(
        /^ETCD_INITIAL_CLUSTER_STATE.*/m,
        'export ETCD_INITIAL_CLUSTER_STATE=new # first start',
      ),
    ],
  ])('with %s has no finding', (_, file) => expect(summarizeDiagnosis([file])).toEqual([]))
})

describe('a mistake', () => {
  it.each([
    ['two members', unit(thirdMember, ''), 'error etcd/quorum 14'],
    ['no list', unit(/ {2}--initial-cluster=.*\n/, ''), 'error etcd/quorum 9'],
    [
      'four members',
      yaml(thirdMember, `${thirdMember},e4=https://10.0.0.4:2380`),
      'warning etcd/quorum 7',
    ],
    [
      'three on one machine',
      yaml('10.0.0.2:2380', '10.0.0.1:2381', '10.0.0.3:2380', '10.0.0.1:2382'),
      'error etcd/quorum 7',
    ],
    ["kubeadm's first member", pod(/cp-1=.*,cp-3/, 'cp-3'), 'warning etcd/quorum 16'],
    ['an unknown name', yaml('name: e1', 'name: etcd1'), 'error etcd/peer-mismatch 1'],
    ["another member's address", unit('--name e1', '--name e2'), 'error etcd/peer-mismatch 12'],
    ['a space in the list', yaml(',e3', ', e3'), 'error etcd/peer-mismatch 7'],
    ['one URL twice', yaml('10.0.0.3', '10.0.0.2'), 'error etcd/peer-mismatch 7'],
    ['peers on loopback', yaml('0.0.0.0:2380', '127.0.0.1:2380'), 'error etcd/peer-mismatch 5'],
    [
      'a translated address',
      yaml('0.0.0.0:2380', '192.168.0.1:2380'),
      'warning etcd/peer-mismatch 5',
    ],
    ['the state exist', variables('"new"', '"exist"'), 'error etcd/broken 9'],
    ['the state in capitals', variables('"new"', 'EXISTING'), 'error etcd/broken 9'],
    ['typographic quotes', variables('"new"', '”new”'), 'error etcd/broken 9'],
    [
      'a leading zero',
      unit('urls=https://10.0.0.1:2379,', 'urls=https://10.0.0.01:2379,'),
      'error etcd/broken 9',
    ],
    [
      'a backslash too many',
      unit('--peer-client-cert-auth\n', '--peer-client-cert-auth \\\nLimitNOFILE=9\n'),
      'error etcd/broken 21',
    ],
    ['a tab', yaml('  key-file', '\tkey-file'), 'error etcd/broken 11'],
    [
      'a comment after a value',
      variables('"new"', '"new" # first start'),
      'error etcd/comment-in-value 9',
    ],
    [
      'a space after a backslash',
      unit(`${stateFlag} \\`, `${stateFlag} \\ `),
      'error systemd/lost-flags 16',
    ],
    ['an empty line', unit(`${stateFlag} \\`, `${stateFlag} \\\n`), 'error systemd/lost-flags 16'],
    ['no restart', unit('Restart=on-failure', ''), 'warning systemd/no-restart 6'],
    ['plain HTTP', yaml('https://0.0.0.0:2379', 'http://0.0.0.0:2379'), 'error etcd/plain-http 3'],
    ['no client certificates', pod('auth=true', 'auth=false'), 'warning etcd/any-client 12'],
    ['no loopback', variables(',https://127.0.0.1:2379', ''), 'warning etcd/no-loopback 3'],
    ['a long election', yaml('1000', '10000'), 'error etcd/slow-election 8'],
    ['a forced new cluster', variables('#ETCD_FORCE', 'ETCD_FORCE'), 'error etcd/unsafe-data 10'],
  ])('is found: %s', (_, file, finding) => expect(summarizeDiagnosis([file])).toEqual([finding]))

  it('does not hide behind lost flags', () => {
    const file = unit(
      '--name e1 \\',
      '--name e1 \\ # first',
      `${stateFlag} \\`,
      stateFlag,
      thirdMember,
      '',
    )

    expect(summarizeDiagnosis([file])).toEqual([
      'error systemd/lost-flags 7',
      'error systemd/lost-flags 16',
      'error etcd/quorum 14',
    ])
    expect(diagnose([file]).findings[0].correction).toEqual(['--name e1 \\'])
  })

  it('is corrected in the notation of its file', () => {
    const correction = (file) =>
      diagnose([file]).findings[0].correction.filter((line) => !line.startsWith('#'))

    expect(correction(variables('"new"', '"exist"'))).toEqual([
      'ETCD_INITIAL_CLUSTER_STATE="existing"',
    ])
    expect(correction(unit(stateFlag, '--initial-cluster-state=neu'))).toEqual([`${stateFlag} \\`])
    expect(correction(yaml('name: e1', 'name: x'))).toEqual(['name: e1'])
    expect(correction(pod('name=cp-3', 'name=x'))).toEqual(['- --name=cp-3'])
  })
})

describe('several files', () => {
  const unitWithFlags = (command: string) => ({
    path: 'etc/systemd/system/etcd.service',
    text: `[Service]\nEnvironmentFile=/etc/etcd/etcd.conf\nExecStart=/usr/bin/etcd --auto-tls --peer-auto-tls --client-cert-auth ${command}\nRestart=always\n`,
  })

  const conf = (...edits) => ({ ...variables(...edits), path: 'etc/etcd/etcd.conf' })

  it('of one unit give one finding, in the file that has the value', () => {
    const { findings } = diagnose([unitWithFlags(''), conf('"new"', '"exist"')])
    expect(findings.map(({ at }) => at)).toEqual([{ file: 'etc/etcd/etcd.conf', line: 9 }])
    expect(summarizeDiagnosis([unitWithFlags('--name=e1'), conf()])).toEqual([
      'warning etcd/set-twice 3',
    ])
  })

  it('include the drop-in that replaces the command', () => {
    const dropIn = {
      path: 'etcd.service.d/own.conf',
      text: unit('ExecStart=', 'ExecStart=\nExecStart=').text,
    }

    expect(summarizeDiagnosis([unit(thirdMember, ''), dropIn])).toEqual([])
  })

  const member = (n: number, ...edits) => {
    const { path, text } = unit(...edits)
    return [
      {
        path,
        text: text
          .replace('--name e1', `--name e${n}`)
          .replaceAll('urls=https://10.0.0.1', `urls=https://10.0.0.${n}`),
      },
    ]
  }

  it('of three hosts are compared', () => {
    expect(summarizeDiagnosis({ a: member(1), b: member(2), c: member(3) })).toEqual([])
    expect(
      summarizeDiagnosis({ a: member(1), b: member(2), c: member(3, 'shop', 'other') }),
    ).toEqual(['error etcd/peer-mismatch c:15'])
    expect(
      summarizeDiagnosis({ a: member(1), b: member(2, '10.0.0.3', '10.0.0.4'), c: member(3) }),
    ).toEqual(['error etcd/peer-mismatch b:14'])
    expect(summarizeDiagnosis({ a: member(1), b: member(2), c: member(2) })).toEqual([
      'error etcd/peer-mismatch c:7',
    ])
  })

  it('show that no member creates the cluster', () => {
    const joining = (n: number) => member(n, stateFlag, '--initial-cluster-state=existing')
    expect(summarizeDiagnosis({ a: joining(1), b: joining(2), c: joining(3) })).toEqual([
      'warning etcd/no-founder a:16',
    ])
    expect(summarizeDiagnosis({ a: joining(1), b: joining(2) })).toEqual([])
  })

  it('show data on a file server', () => {
    const fstab = (extraLines: string) => ({
      path: 'etc/fstab',
      text: `/dev/vda1 / ext4 defaults\nnas:/x /var/lib nfs4 defaults\n${extraLines}`,
    })

    expect(summarizeDiagnosis([unit(), fstab('')])).toEqual(['warning etcd/network-disk 8'])
    expect(summarizeDiagnosis([unit(), fstab('/dev/vdb /var/lib/etcd xfs defaults')])).toEqual([])
  })

  it('of unrelated clusters are not compared', () => {
    const other = {
      path: 'etcd.service',
      text: unit('shop', 'other').text.replaceAll('10.0.0.', '10.0.1.'),
    }

    expect(summarizeDiagnosis({ a: [unit()], b: [other] })).toEqual([])
  })

  it("of kubeadm's members count together", () => {
    const first = pod(/,cp-2=.*/, '', 'name=cp-3', 'name=cp-1', /10\.0\.0\.3/g, '10.0.0.1')
    expect(summarizeDiagnosis({ 'cp-1': [first], 'cp-3': [pod()] })).toEqual([])
  })
})

describe('a member in a container', () => {
  const containerUnit = (options: string, ...edits) =>
    unit(
      '/usr/local/bin/etcd',
      `/usr/bin/podman run --name etcd ${options} example.com/etcd:v3.6 etcd`,
      ...edits,
    )

  const plainHttp = ['urls=https://10.0.0.1:2379,http://127.0.0.1:2379', 'urls=http://0.0.0.0:2379']

  const compose = (...names: string[]) => ({
    path: 'compose.yaml',
    text: `services:\n${names.map((name) => `  ${name}:\n    image: etcd:v3.6\n    environment:\n      ETCD_INITIAL_CLUSTER: a=https://a:2380,b=https://b:2380\n`).join('')}`,
  })

  it.each([
    ['no mistake', containerUnit('--net=host'), []],
    ['two members', containerUnit('--net=host', thirdMember, ''), ['error etcd/quorum 14']],
    ['a variable', containerUnit('-e ETCD_ELECTION_TIMEOUT=10000'), ['error etcd/slow-election 6']],
    [
      'plain HTTP on the network of the host',
      containerUnit('--network host', ...plainHttp),
      ['error etcd/plain-http 9'],
    ],
    [
      'plain HTTP on a published port',
      containerUnit('-p 2379:2379', ...plainHttp),
      ['error etcd/plain-http 9'],
    ],
    ['plain HTTP on loopback', containerUnit('-p 127.0.0.1:2379:2379', ...plainHttp), []],
    ['two members in Compose', compose('a'), ['error etcd/quorum 5']],
    ['a test cluster in Compose', compose('a', 'b'), []],
  ])('with %s', (_, file, findings) => expect(summarizeDiagnosis([file])).toEqual(findings))
})
