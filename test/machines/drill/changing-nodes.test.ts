import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
import { openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { loadClusterOrDefault } from '../../../src/operate/access/load.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { readExampleSpec } from '../../support/drill/drilled.js'
import { assembledImages } from '../../support/images.js'
import { clusters } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'
import { servePowerSwitch } from '../../support/power/switch.js'

// A drill with only a kubeconfig, while this test acts as a cloud and as an autoscaler.
const name = 't-cloud'
const admin = clusters(name)
const spec = readExampleSpec('stacked')
spec.machines.push({ name: 'w-3', address: '10.99.0.33', zone: 'c', roles: ['worker'] })

const file = admin.file(name, spec)
const lab = openLab(await loadClusterOrDefault(file, () => {}), admin.state)
const owner = clusters()
const prefix = buildNsenterPrefix(lab.paths)

const kubectl = async (args: string) => (await admin.kubectl(file, ...args.split(' '))).out.trim()

let beforePowerOn: ((machine: string) => Promise<void>) | undefined
const power = servePowerSwitch(lab, owner.cwd, async (machine) => {
  const action = beforePowerOn
  beforePowerOn = undefined
  await action?.(machine)
})

const replaceNode = async (machine: string): Promise<void> => {
  const { metadata, spec: nodeSpec } = JSON.parse(await kubectl(`get node ${machine} -o json`))
  const { podCIDR, podCIDRs } = nodeSpec
  const node = {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name: machine, labels: metadata.labels },
    spec: { podCIDR, podCIDRs },
  }

  owner.write('node', stringify(node))
  await kubectl(`replace --force -f ${join(owner.cwd, 'node.yaml')}`)
}

const removeNode = async (machine: string): Promise<void> => {
  await kubectl(`taint node ${machine} ToBeDeletedByClusterAutoscaler=1:NoSchedule`)
  await kubectl(`delete pods -A --field-selector spec.nodeName=${machine} --wait=false`)
  await kubectl(`delete node ${machine}`)
  await lab.powerOff(machine)
}

const drill = async (address: string, out: string, flags: string[]) => {
  const config = parse(readFileSync(getStateDir(name, 'lab', admin.state).kubeconfig, 'utf8'))
  config.clusters[0].cluster.server = `https://${address}:6443`
  owner.write('admin', stringify(config))

  const confirmation = ['--yes', config.clusters[0].name]
  const args = ['drill', '--kubeconfig', 'admin.yaml', ...power.flags, ...confirmation, ...flags]
  const result = await owner.run([...args, '--out', out], { prefix })
  console.log(result.err, result.out)

  const { faults } = JSON.parse(readFileSync(join(owner.cwd, out, 'report.json'), 'utf8'))
  return { ...result, fault: faults.find(({ control }) => !control) }
}

inOrder()

beforeAll(async () => {
  const archive = join(await assembledImages('test/support/power/make-image.sh'), 'perl.tar')
  await admin.ok(['image', 'load', '--file', file, archive, '--name', 'debian:13-slim'])
  await admin.ok(['up', file])
})

it('passes although its victim is replaced, and another worker is removed', async () => {
  let removed = ''
  beforePowerOn = async (victim) => {
    removed = victim === 'w-3' ? 'w-2' : 'w-3'
    await replaceNode(victim)
    await removeNode(removed)
  }

  const flags = ['--only', 'worker-power', '--probe-image', 'debian:13-slim']
  const { exit, err, fault } = await drill('10.99.0.10', 'replaced', flags)

  expect(exit, err).toBe(0)
  expect(err).toContain(`Node ${removed} has left the cluster`)
  expect(fault.undoProof.says).toMatch(/^a new Node, w-\d, has replaced it$/)
  expect(fault.measured.find(({ probe }) => probe === 'DNS').total).toBeGreaterThan(10)
})

it('does not pass the loss of a control plane through the address of another', async () => {
  const leader = await kubectl(
    '-n kube-system get lease kube-controller-manager -o jsonpath={.spec.holderIdentity}',
  )
  const address = leader.startsWith('cp-1') ? '10.99.0.22' : '10.99.0.21'
  const { exit, fault } = await drill(address, 'single', ['--only', 'control-plane-power'])

  expect(exit).toBe(4)
  expect(fault.verdict).toBe('not-evaluated')
  expect(fault.reasons.map(({ kind }) => kind)).toEqual(['endpoint-not-tested'])
})
