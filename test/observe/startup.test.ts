import { describe, expect, it } from 'vitest'
import { startupChecks } from '../../src/check/startup.js'
import { emptyObserved } from '../../src/observe/cluster-facts.js'
import { parseStartup } from '../../src/observe/startup.js'
import { renderCniConfig } from '../../src/render/cni.js'
import { pauseImage } from '../../src/render/containerd.js'
import { demo } from '../support/demo.js'

const machine = { name: 'cp-1', address: '10.99.0.21', roles: ['control-plane'] }
const base64 = (text) => Buffer.from(text).toString('base64')

const manifest = (name, file = `${name}.yaml`) => {
  const containers = [{ image: `registry.k8s.io/${name}:1`, command: [name, '--a=1'] }]
  const pod = { kind: 'Pod', metadata: { name, namespace: 'kube-system' }, spec: { containers } }
  return `manifest ${base64(JSON.stringify(pod))} /etc/kubernetes/manifests/${file}`
}

const process = (...argv) => `process ${base64(`${argv.join('\0')}\0`)}`

const network = (content, file = '10-quorate.conflist') =>
  `network ${base64(content)} /etc/cni/net.d/${file}`

const quorateNetwork = network(renderCniConfig(['10.244.0.0/24']))
const names = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler']

const healthyLines = [
  ...names.flatMap((name) => [
    manifest(name),
    process(name, '--a=1'),
    `image registry.k8s.io/${name}:1`,
  ]),
  `image ${pauseImage}`,
  'image registry.k8s.io/kube-proxy:1',
  quorateNetwork,
  ...['loopback', 'ptp', 'host-local', 'portmap'].map((name) => `plugin ${name}`),
  'end',
]

const collectFindings = (removedLine, ...addedLines) => {
  const { boot, stale } = parseStartup(
    demo,
    machine,
    [...addedLines, ...healthyLines.filter((line) => line !== removedLine)].join('\n'),
  )

  return [...boot, ...stale].join('\n')
}

const scheduler = 'kube-scheduler'

it.each([
  ['nothing', /^$/, ''],
  [
    "nothing in the user's static pods",
    /^$/,
    '',
    manifest('own'),
    `manifest ${base64('{')} /etc/kubernetes/manifests/broken.yaml`,
  ],
  [
    'a copy of a manifest',
    /old copy also declares kube-scheduler/,
    '',
    manifest(scheduler, 'old copy'),
  ],
  ['a missing manifest', /kube-scheduler.yaml is missing$/, manifest(scheduler)],
  [
    'an invalid manifest',
    /is not valid$/,
    manifest(scheduler),
    `manifest ${base64('a: [')} /etc/kubernetes/manifests/${scheduler}.yaml`,
  ],
  ['a standby that is down', /^kube-scheduler is not running$/, process(scheduler, '--a=1')],
  ['nothing in a restart for renewed certificates', /^$/, process(scheduler, '--a=1'), 'renewing'],
  [
    'an API server that is down meanwhile',
    /^kube-apiserver is not running$/,
    process(names[0], '--a=1'),
    'renewing',
  ],
  [
    'an old process',
    /runs with other arguments/,
    process(scheduler, '--a=1'),
    process(scheduler, '--a=2'),
  ],
  ['a missing image', /^the image \S+pause\S+ is missing$/, `image ${pauseImage}`],
  [
    'an invalid configuration of the kubelet',
    /config.yaml is not valid/,
    '',
    `kubelet ${base64('kind: [')}`,
  ],
  ['a missing network plugin', /lacks host-local$/, 'plugin host-local'],
  [
    'the file of a previous network plugin',
    /10-flannel.conf, but \S+ lacks flannel$/,
    quorateNetwork,
    network('{"type":"flannel"}', '10-flannel.conf'),
  ],
])('finds %s', (_, expected, removedLine, ...addedLines) => {
  expect(collectFindings(removedLine, ...addedLines)).toMatch(expected)
})

it('concludes nothing from a truncated response', () => {
  expect(parseStartup(demo, machine, healthyLines[0])).toEqual({
    machine: 'cp-1',
    error: 'the response is incomplete',
  })
})

it('lets the startup check report a node without a graceful shutdown', () => {
  const cluster = { ...demo, machines: [machine] }
  const { evaluate } = startupChecks.find(({ id }) => id === 'machines/startup')

  const evaluateLines = (lines) =>
    evaluate(cluster, emptyObserved('demo'), {
      startup: [parseStartup(cluster, machine, lines.join('\n'))],
    })

  expect(evaluateLines(healthyLines).notes).toBeUndefined()
  expect(evaluateLines(['abrupt', ...healthyLines])).toMatchObject({
    verdict: 'True',
    notes: [expect.stringContaining('no graceful node shutdown on cp-1')],
  })
})

describe('the hint', () => {
  const cluster = { ...demo, machines: [machine] }
  const apply = /^quorate (apply|up)/

  /** Replaces the text of every finding, so that only the facts can decide. */
  const findHint = (checkId, wording, removedLine, addedLines) => {
    const lines = [...addedLines, ...healthyLines.filter((line) => line !== removedLine)]
    const facts = parseStartup(cluster, machine, lines.join('\n'))
    const reword = (findings) => findings.map(() => wording)
    const startup = [{ ...facts, boot: reword(facts.boot), stale: reword(facts.stale) }]

    const { evaluate } = startupChecks.find(({ id }) => id === checkId)
    return evaluate(cluster, emptyObserved('demo'), { startup }).problem.data.next
  }

  it.each([
    ['a unit', '', 'boot x', 'not-enabled kubelet.service'],
    ['a binary', '', 'boot x', 'missing /usr/local/bin/runc'],
    ['a key', '', 'boot x', 'missing /etc/kubernetes/pki/sa.key'],
    ['a manifest', manifest(scheduler)],
    ['an image', `image ${pauseImage}`],
    ['a network plugin', 'plugin ptp'],
  ])('is to apply if a machine lacks %s', (_, removedLine, ...addedLines) => {
    expect(findHint('machines/startup', 'x', removedLine, addedLines)).toMatch(apply)
  })

  it.each([
    ["a key of the user's", 'boot x', 'missing /etc/kubernetes/pki/own.key'],
    ['a file system', 'boot x'],
  ])('is not to apply if it lacks %s', (_, ...addedLines) => {
    const wording = 'kubelet.service is missing'
    expect(findHint('machines/startup', wording, '', addedLines)).toMatch(/^correct that on cp-1/)
  })

  it('is to apply for a stopped pod, but not for an edited one', () => {
    const running = process(scheduler, '--a=1')
    const edited = process(scheduler, '--a=2')

    expect(findHint('machines/current', 'x', running, [])).toMatch(apply)
    expect(findHint('machines/current', 'is not running', running, [edited])).toMatch(
      /^keep or undo/,
    )
  })
})

it('hides a password in the line that a validator quotes, whatever the words around it', () => {
  const lines = [...healthyLines, 'rejected keepalived (Line 7) auth_pass hunter2-Xq9', 'end']
  const { boot } = parseStartup(demo, machine, lines.join('\n'))

  expect(boot.join()).toContain('keepalived rejects its configuration')
  expect(boot.join()).not.toContain('hunter2')
})
