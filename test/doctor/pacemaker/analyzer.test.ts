import { expect, it } from 'vitest'
import { rules } from '../../../src/doctor/analyzers.js'
import { diagnose, sample, summarizeDiagnosis } from '../support/samples.js'

type Edits = (string | RegExp)[]
const cib = (...edits: Edits) => sample('pacemaker/cib.xml', ...edits)
const conf = (...edits: Edits) => sample('pacemaker/corosync.conf', ...edits)

const twoNodes = [/ {2}node \{\n {4}name: lb-3[^}]*\}\n/, '']
const quorum = (lines: string) => ['corosync_votequorum', `corosync_votequorum\n${lines}`]
const ignoreQuorum = ['"stop"', '"ignore"']
const fencing = ['value="false"', 'value="true"']

const fenceDevice = [
  '</resources>',
  '<primitive id="ipmi" class="stonith" type="fence_ipmilan"/></resources>',
]

const property = (name: string, value: string) => [
  '</cluster_property_set>',
  `<nvpair name="${name}" value="${value}"/></cluster_property_set>`,
]

const constraint = (xml: string) => ['</constraints>', `${xml}</constraints>`]

const prefers = (score: string) =>
  constraint(`<rsc_location id="home" rsc="vip" node="lb-1" score="${score}"/>`)

const ban = (node: string) =>
  constraint(
    `<rsc_location id="cli-ban-vip-on-${node}" rsc="vip" node="${node}" score="-INFINITY"/>`,
  )

const follows = (name: string) =>
  constraint(
    `<rsc_location rsc="vip"><rule><expression attribute="${name}"/></rule></rsc_location>`,
  )

const noColocation = [/<rsc_colocation.*/, '']

const standby = [
  'uname="lb-3"/>',
  'uname="lb-3"><instance_attributes><nvpair name="standby" value="on"/></instance_attributes></node>',
]

/** The edits of cib.xml and of corosync.conf, and the findings. */
const cases: Record<string, [Edits, Edits, ...string[]]> = {
  'no mistake': [[], []],
  'Windows line endings': [
    [/\n/g, '\r\n', /^/, '\uFEFF'],
    [/\n/g, '\r\n'],
  ],
  'a comment after a brace': [[], ['quorum {', 'quorum { # votes'], 'error corosync/syntax 8'],
  'a missing brace': [[], [/\}\n$/, ''], 'error corosync/syntax 11'],
  'an empty file': [[], [/.*/s, ''], 'error corosync/syntax 1'],
  'a byte order mark': [[], [/^/, '\uFEFF'], 'error corosync/syntax 1'],
  'no encryption': [[], ['aes256', 'none'], 'warning corosync/unencrypted 5'],
  'no authentication': [[], [/ {2}crypto.*\n/g, ''], 'error corosync/unencrypted 2'],
  secauth: [[], [/ {2}crypto.*\n/g, 'secauth: on\n']],
  'two nodes': [[], twoNodes, 'error pacemaker/two-nodes 11'],
  two_node: [[], [...twoNodes, ...quorum('two_node: 1')], 'warning pacemaker/two-nodes 10'],
  'two_node with fencing': [
    [...fencing, ...fenceDevice, ...ignoreQuorum],
    [...twoNodes, ...quorum('two_node: 1')],
  ],
  'two_node with three nodes': [[], quorum('two_node: 1')],
  'two nodes and a quorum device': [[], [...twoNodes, ...quorum('device {\nmodel: net\n}')]],
  'two nodes that ignore the quorum': [
    ignoreQuorum,
    twoNodes,
    'warning pacemaker/quorum-ignored 6',
  ],
  'fencing without a device': [fencing, [], 'error pacemaker/no-fence-device 5'],
  'fencing by default': [[/.*stonith-enabled.*/, ''], [], 'error pacemaker/no-fence-device 3'],
  'fencing with a watchdog': [[...fencing, ...property('stonith-watchdog-timeout', '10s')], []],
  'an address alone': [noColocation, [], 'error pacemaker/proxy-not-tracked 15'],
  'an address that follows a ping': [
    [...noColocation, ...follows('pingd')],
    [],
    'error pacemaker/proxy-not-tracked 15',
  ],
  'an address that follows an attribute': [[...noColocation, ...follows('proxy-answers')], []],
  'a group': [
    [
      ...noColocation,
      '<resources>',
      '<resources><group id="g">',
      '<clone id="proxies">',
      '',
      '</clone>',
      '</group>',
    ],
    [],
  ],
  'a set': [
    [
      ...noColocation,
      ...constraint(
        '<rsc_colocation><resource_set><resource_ref id="vip"/><resource_ref id="proxies"/></resource_set></rsc_colocation>',
      ),
    ],
    [],
  ],
  'a proxy that is a systemd resource': [
    ['class="ocf" provider="site"', 'class="systemd"'],
    [],
    'error pacemaker/proxy-not-tracked 22',
  ],
  'a proxy without monitor': [
    ['interval="2s"', 'interval="0s"'],
    [],
    'error pacemaker/no-monitor 22',
  ],
  'an address without monitor': [[/<op id="vip.*?>/, ''], [], 'warning pacemaker/no-monitor 15'],
  'a weak preference': [prefers('50'), []],
  'a preference above the stickiness': [prefers('150'), [], 'warning pacemaker/moves-back 29'],
  'infinite preference and stickiness': [[...prefers('INFINITY'), '"100"', '"INFINITY"'], []],
  'maintenance mode': [property('maintenance-mode', 'true'), [], 'error pacemaker/left-behind 7'],
  unmanaged: [
    ['name="resource-stickiness" value="100"', 'name="is-managed" value="false"'],
    [],
    'error pacemaker/left-behind 32',
  ],
  'a ban': [ban('lb-2'), [], 'warning pacemaker/left-behind 29'],
  'no node is left': [
    [...ban('lb-2'), ...standby],
    [],
    'error pacemaker/left-behind 12',
    'error pacemaker/left-behind 29',
  ],
  'the address of a database': [
    [...noColocation, ...ignoreQuorum, 'type="haproxy"', 'type="mysql"'],
    [],
  ],
}

it.each(Object.entries(cases))('%s', (_, [cibEdits, corosyncEdits, ...expected]) => {
  const files = [cib(...cibEdits), conf(...corosyncEdits)]
  expect(summarizeDiagnosis(files)).toEqual(expected)
  expect(diagnose(files).unexamined).toEqual([])
})

it('compares the lists of nodes, and inspects only the newest CIB', () => {
  const hosts = {
    a: [conf(), cib(...noColocation)],
    b: [conf(...twoNodes), cib(...ignoreQuorum, 'epoch="12"', 'epoch="13"')],
    c: [conf(), cib(...ignoreQuorum)],
  }

  expect(summarizeDiagnosis(hosts)).toEqual([
    'warning pacemaker/quorum-ignored b:6',
    'warning corosync/nodes-differ b:11',
  ])
})

it('inspects the address beside a proxy for the API, whatever else the cluster runs', () => {
  const proxy = {
    path: 'haproxy.cfg',
    text: 'listen kube-apiserver\n bind *:6443\n server a 192.0.2.21:6443\n',
  }

  expect(
    summarizeDiagnosis([cib(...ignoreQuorum, 'type="haproxy"', 'type="mysql"'), proxy]),
  ).toContain('warning pacemaker/quorum-ignored 6')
})

it('has a case for every rule', () => {
  const covered = Object.values(cases).flatMap(([, , ...expected]) =>
    expected.map((summary) => summary.split(' ')[1]),
  )
  const ruleIds = rules.map(({ id }) => id).filter((id) => /^(corosync|pacemaker)/.test(id))

  expect(new Set([...covered, 'corosync/nodes-differ'])).toEqual(new Set(ruleIds))
})

it.each(['name="passwd" value="hunter 2"', "value='hunter 2' id='p' name='password'"])(
  'does not print %s',
  (pair) => {
    const oneLine = cib(
      ...ignoreQuorum,
      '</resources>',
      `<primitive class="stonith"><nvpair ${pair}/></primitive></resources>`,
      /\n\s*/g,
      '',
    )

    const [{ source }] = diagnose([oneLine]).findings
    expect(source).toContain('REDACTED')
    expect(source).not.toContain('hunter')
  },
)

it.each([
  [cib('</nodes>', ''), 'it is not valid XML'],
  [{ ...cib(...ignoreQuorum), path: 'cib-7.raw' }, 'earlier version'],
  [conf('192.0.2.11', '{{ address }}'), 'template'],
  [
    {
      path: 'corosync.conf',
      text: 'totem {\n}\nnodelist {\nnode {\nring0_addr: 127.0.0.1\n}\n}\n',
    },
    'example of the package',
  ],
])('names what it does not inspect: %#', (file, reason) => {
  expect(diagnose([file])).toMatchObject({
    findings: [],
    unexamined: [{ reason: expect.stringContaining(reason) }],
  })
})
