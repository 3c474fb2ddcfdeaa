import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { parse, stringify } from 'yaml'
import { getApplicationName, podName } from '../../../src/client/kubernetes-pod.js'
import { defaults } from '../../../src/config/defaults.js'
import { createSeededRandom, toShuffled } from '../../../src/drill/faults/random.js'
import { listPlannedSteps } from '../../../src/model/plan.js'
import { kubeadmPatchesDir } from '../../../src/render/kubeadm.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { machine } from '../../support/lab/clusters.js'
import { addonFiles, drafts, extras, finished } from '../../support/shop/drafts.js'
import { findHelm } from '../../support/shop/helm.js'
import { clusterInUse } from '../../support/shop/shop.js'
import {
  addonRecords,
  isQuorateObject,
  listUnexpectedChanges,
  ownRecords,
  type Snapshot,
  snapshotObjects,
} from '../../support/shop/snapshot.js'

const name = 't-any-command'

let machines = [
  { ...machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']), zone: 'a' },
  ...['a', 'b', 'c'].map((zone, n) => ({ ...machine(`w-${n + 1}`, 31 + n, ['worker']), zone })),
]

const inUse = clusterInUse(name, { machines })
const { file, cwd, run, ssh } = inUse
const env = { PATH: `${dirname(await findHelm())}:${process.env.PATH}` }
const kubectl = async (...args) => (await inUse.kubectl(file, ...args)).out

const milk = {
  apiVersion: 'shop.example/v1',
  kind: 'Product',
  metadata: { name: 'milk', namespace: 'shop' },
  spec: { price: 1 },
}

const files = addonFiles(cwd, milk, 1)

/**
 * Each function takes a number that is unique to its round. `trace` is the text that a machine's
 * files contain while it has the setting.
 */
const settings = {
  unrelated: [
    (n) => ({ spec: () => ({ kubelet: { config: { maxPods: n } } }), trace: `maxPods: ${n}` }),
    (n) => ({
      spec: () => ({
        controlPlane: { extraArgs: { controllerManager: { 'kube-api-burst': `${n}` } } },
      }),
      trace: `burst=${n}`,
    }),
    (n) => ({ spec: () => ({ dns: { stubDomains: { [`zone-${n}.example`]: ['10.99.0.253'] } } }) }),
  ],
  bad: [
    (n) => ({
      spec: () => ({ kubelet: { config: { resolvConf: `/absent-${n}` } } }),
      trace: `/absent-${n}`,
    }),
    (n) => ({
      spec: () => ({ kubelet: { config: { systemReserved: { memory: `${n}Ti` } } } }),
      trace: `${n}Ti`,
    }),
    (n) => ({
      spec: () => ({ controlPlane: { extraArgs: { scheduler: { config: `/absent-${n}` } } } }),
      trace: `/absent-${n}`,
    }),
    () => ({ spec: () => ({ kubelet: { config: { maxPods: 2 } } }), trace: 'maxPods: 2$' }),
    (n) => ({
      spec: () => ({
        machines: machines.map((host) =>
          host.name === 'w-3' ? { ...host, taints: [`t${n}:NoExecute`] } : host,
        ),
      }),
    }),
  ],
}

/**
 * The stated scope of each command. One that `applies` the cluster file, or all files, may change
 * what its plan names. Beyond that, it may change its `objects` and `files`, and evict the pods of
 * the machine that it `drains`.
 */
const up = { args: () => ['up', file], plan: () => ['plan', file], applies: 'all files' }
const dryRun = (args) => ({ args, plan: (n) => [...args(n), '--dry-run'] })

const commands = [
  { ...up, settingKinds: ['unrelated'] },
  { ...up, settingKinds: ['bad'] },
  {
    ...dryRun((n) => ['machine', 'add', `w-${n}`, '--file', file]),
    settingKinds: ['unrelated'],
    applies: 'cluster file',
    objects: /^CSINode w-\d{3}$/,
  },
  {
    ...dryRun(() => ['certs', 'renew', file]),
    objects: ownRecords,
    // The manifests have the digests of the certificates that their components read only at start.
    files: new RegExp(`/pki/|/etc/kubernetes/(manifests/|[\\w-]+\\.conf$)|${kubeadmPatchesDir}/`),
  },
  {
    ...dryRun(() => ['machine', 'reboot', 'w-2', file]),
    drains: 'w-2',
    objects: /^Node w-2$|quorate-drill-/,
    files: /^w-2:\/etc\/(resolv\.conf|\.updated|ld\.so\.cache|machine-id)$/,
  },
  { args: () => ['backup', 'create', file, '--to', join(cwd, 'backups')] },
  { args: () => ['etcd', 'defrag', file, '--always'] },
]

/**
 * QUORATE_SEED repeats the sequence of a failure. QUORATE_COMMANDS sets its length; by default,
 * each command runs once.
 */
const seed = Number(process.env.QUORATE_SEED ?? Date.now() % 1_000_000)
const length = Number(process.env.QUORATE_COMMANDS ?? commands.length)
const random = createSeededRandom(seed)
const pickRandom = (list) => list[Math.floor(random() * list.length)]

const sequence = Array.from({ length: Math.ceil(length / commands.length) }, () =>
  toShuffled(commands, random),
)
  .flat()
  .slice(0, length)
  .map((command, index) => {
    const [n, kind] = [121 + index, pickRandom(command.settingKinds ?? ['unrelated', 'bad'])]
    // An edit that is refused would keep a bad setting from being tried.
    const draft = pickRandom(
      drafts.filter(({ isValid }) => isValid || kind !== 'bad' || !command.applies),
    )

    return {
      command,
      n,
      setting: { ...pickRandom(settings[kind])(n), isBad: kind === 'bad' },
      draft,
    }
  })

const readFileDigests = async (host: string): Promise<[string, string][]> => {
  const configuration =
    "find /etc /var/lib/kubelet/pki /var/lib/kubelet/*.* -type f ! -path /etc/hosts -exec sha256sum {} + | sed 's/  / /'"

  // The marked lines are a copy of /etc/quorate/hosts, which is compared. The others are the
  // user's.
  const hostsFile =
    "sed '/^# quorate begin /,/^# quorate end /d' /etc/hosts | sha256sum | sed 's#  -# /etc/hosts#'"
  const binaries = "find /usr/local/bin /opt/cni/bin -type f -printf '%s,%T@ %p\\n'"
  const lines = (await ssh(file, host, `${configuration}; ${hostsFile}; ${binaries}`))
    .trim()
    .split('\n')

  return lines.map((line) => [
    `${host}:${line.slice(line.indexOf(' ') + 1)}`,
    `${line.split(' ')[0]}\n`,
  ])
}

/** Returns the state of the running containers, keyed by `NODE, APPLICATION, POD`. */
const snapshotContainers = async (): Promise<Snapshot> => {
  const { items } = JSON.parse(await kubectl('get', 'pods', '--all-namespaces', '-o', 'json'))
  const runningPods = items.filter(
    ({ metadata, status }) =>
      ['shop', extras].includes(metadata.namespace) &&
      !metadata.deletionTimestamp &&
      status.phase === 'Running',
  )

  const formatStatus = ({ containerID, restartCount, lastState }) =>
    `${containerID}\n${restartCount} restarts ${JSON.stringify(lastState)}\n`

  return new Map(
    runningPods.map((pod) => [
      [pod.spec.nodeName, getApplicationName(pod), podName(pod)].join(', '),
      pod.status.containerStatuses.map(formatStatus).join(''),
    ]),
  )
}

const takeSnapshot = async (hosts: readonly string[]) => {
  const [objects, containers, ...machineFiles] = await Promise.all([
    snapshotObjects(kubectl),
    snapshotContainers(),
    ...hosts.map(readFileDigests),
  ])

  const localFiles = [file, ...files.paths].map((path) => [path, readFileSync(path, 'utf8')])
  return { objects, containers, files: new Map([...machineFiles.flat(), ...localFiles]) }
}

/**
 * A new pod on each node has to resolve the name of the shop and connect to it. Returns the state
 * of the pods if one does not.
 */
const describeFailedPods = async (label: string): Promise<string> => {
  const container = {
    name: 'connect',
    image: agnhostImage(defaults),
    args: ['connect', 'web.shop.svc:80', '--timeout=5s'],
  }

  const items = machines.map(({ name: nodeName }) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: `${label}-${nodeName}`, namespace: 'default', labels: { round: label } },
    spec: {
      nodeName,
      restartPolicy: 'OnFailure',
      tolerations: [{ operator: 'Exists' }],
      containers: [container],
    },
  }))

  await kubectl(
    'create',
    '--filename',
    inUse.write('new-pods', JSON.stringify({ apiVersion: 'v1', kind: 'List', items })),
  )

  const pods = ['pods', '--namespace=default', `--selector=round=${label}`]

  const haveSucceeded = async () =>
    (await kubectl('get', ...pods, '-o', 'jsonpath={.items[*].status.phase}')) ===
    items.map(() => 'Succeeded').join(' ')

  const failure = await vi.waitUntil(haveSucceeded, { timeout: 120_000, interval: 1000 }).then(
    () => '',
    async () =>
      `${await kubectl('get', ...pods, '-o', 'wide')}${await kubectl('get', 'events', '-n', 'default', '--field-selector=type=Warning')}`,
  )

  await kubectl('delete', ...pods, '--wait=false')
  return failure
}

/** Lists, per machine, the kubelet configuration and manifests that contain this text. */
const findTraces = async (text: string): Promise<string[]> => {
  const script = `grep -rl -- '${text}' /var/lib/kubelet/config.yaml /etc/kubernetes/manifests 2>/dev/null; true`
  const lines = await Promise.all(
    machines.map(async ({ name: host }) => `${host}: ${(await ssh(file, host, script)).trim()}`),
  )

  return lines.filter((line) => !line.endsWith(': '))
}

/**
 * Runs one command, and reports all that is wrong afterwards. Returns whether it has begun a change
 * and not completed it.
 */
const expectNoHarm = async ({ command, n, setting, draft }, label: string): Promise<boolean> => {
  const hosts = machines.map((host) => host.name)
  files.write(draft)
  inUse.write(name, stringify(clusterWith(setting.spec())))

  const before = await takeSnapshot(hosts)

  const preview = command.plan && (await run([...command.plan(n), '-o', 'json'], { env }))
  const plan = preview?.out.startsWith('{') ? JSON.parse(preview.out) : undefined
  const isRefused = !plan || plan.refusals?.length > 0
  const steps = isRefused ? [] : listPlannedSteps(plan).filter(({ state }) => state !== 'done')
  const plannedItems = steps.flatMap(({ machine: host, differences = [] }) =>
    differences.map(({ of }) => (of[0] === '/' ? `${host}:${of}` : of)),
  )
  const drainedNodes = [
    command.drains,
    ...steps.flatMap((step) => (step.interrupts?.includes('pods') ? [step.machine] : [])),
  ]

  const { exit, out, err, ms } = await run(command.args(n), { env })
  console.log(
    `${label}: quorate ${command.args(n).slice(0, 2).join(' ')} exited with ${exit} after ${Math.round(ms / 1000)} s`,
  )

  const output = `QUORATE_SEED=${seed}\n${out}${err.slice(-5000)}\nthe plan: ${plan ? plannedItems.join(', ') : `none\n${preview?.err ?? ''}`}`
  const check = (subject: string, actual: unknown) => expect.soft(actual, `${subject}\n${output}\n`)
  if (command.args(n)[1] === 'add') machines = parse(readFileSync(file, 'utf8')).spec.machines

  // Without this, a command that refuses everything would pass.
  const appliesAllFiles = command.applies === 'all files'
  const mustFail =
    command.applies !== undefined && (setting.isBad || (appliesAllFiles && !draft.isValid))
  check(`the exit status is ${exit}`, exit !== 0).toBe(mustFail)
  if (command.plan && exit === 0) {
    check('the command has a plan without refusals', isRefused).toBe(false)
  }

  const traces = setting.trace ? await findTraces(setting.trace) : []
  if (setting.isBad || !command.applies) check('machines with the setting', traces).toEqual([])
  else if (setting.trace && exit === 0) check('machines with the setting', traces).not.toEqual([])

  check('new pods', await describeFailedPods(label)).toBe('')
  check('the shop and its rows', await inUse.expectWorking().catch(String)).toBeUndefined()

  const after = await takeSnapshot(hosts)
  const mayApply = command.applies !== undefined && !isRefused
  const isPlanned = (object: string) =>
    mayApply && plannedItems.includes(object) && (appliesAllFiles || isQuorateObject(object))

  const isRecord = (object: string) =>
    mayApply && (ownRecords.test(object) || (appliesAllFiles && addonRecords.test(object)))

  const mayChange = {
    objects: (object) => isPlanned(object) || isRecord(object) || command.objects?.test(object),
    files: (path) =>
      command.files?.test(path) ||
      (mayApply &&
        (plannedItems.includes(path) ||
          path.includes(kubeadmPatchesDir) ||
          (path === file && !appliesAllFiles))),
    containers: (pod) =>
      !before.containers.has(pod) ||
      drainedNodes.includes(pod.split(', ')[0]) ||
      isPlanned(pod.split(', ')[1]),
  }

  for (const [category, isAllowed] of Object.entries(mayChange)) {
    check(
      `${category} outside of the scope`,
      listUnexpectedChanges(isAllowed, before[category], after[category]),
    ).toEqual([])
  }

  return mayApply && exit !== 0
}

const original = parse(readFileSync(file, 'utf8'))

const clusterWith = (spec: object) => ({
  ...original,
  spec: { ...original.spec, machines, addons: files.addons, ...spec },
})

const correction = { command: up, setting: { spec: () => ({}) }, draft: finished }

beforeAll(async () => {
  console.log(`QUORATE_SEED=${seed}`)
  await inUse.up()
  files.write(finished)
  await inUse.ok(['up', inUse.write(name, stringify(clusterWith({})))], { env })
})

for (const round of sequence) {
  const { command, n, setting, draft } = round
  const args = command.args(n).filter((arg) => !arg.startsWith('/') && !arg.startsWith('--'))
  const fields = JSON.stringify(setting.spec()).slice(0, 90)
  it(`${n - 120}. ${args.join(' ')} does no harm with ${draft.about} and ${setting.isBad ? 'the bad' : 'the'} setting ${fields}`, async () => {
    const hasFailed = await expectNoHarm(round, `round-${n - 120}`)
    if (hasFailed) await expectNoHarm(correction, `correction-${n - 120}`)
  })
}
