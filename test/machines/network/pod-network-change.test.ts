import { dirname } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { defaults } from '../../../src/config/defaults.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { openBareHosts } from '../../support/hosts/bare-hosts.js'
import { setUpRoutedNetwork } from '../../support/hosts/cloud-networks.js'
import { machine, started } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'
import { ensurePlugin } from '../../support/plugins/plugins.js'
import { findHelm } from '../../support/shop/helm.js'

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'worker']),
  machine('w-1', 31, ['worker']),
]

const hosts = openBareHosts('t-pod-network', machines)
const flannel = await ensurePlugin('flannel')
const options = {
  prefix: hosts.prefix,
  env: { PATH: `${dirname(await findHelm())}:${process.env.PATH}` },
  limitMs: 180_000,
}

const run = (...args: string[]) => hosts.operator.run(args, options)
const ok = (...args: string[]) => hosts.operator.ok(args, options)

const writeFile = (name: string, network: object, spec = {}): string =>
  hosts.file(
    { endpoint: { address: machines[0].address }, balancer: 'node-local', network, ...spec },
    name,
  )

const routedFile = writeFile('routed', {})
const vxlanFile = writeFile('vxlan', { encapsulation: 'vxlan', mtu: 1450 })
const smallerMtuFile = writeFile('mtu', { encapsulation: 'vxlan', mtu: 1350 })
const flannelFile = writeFile('flannel', { plugin: 'none' }, { addons: flannel.spec.addons })

const killApplyAt = async (file: string, step: string): Promise<void> => {
  let wasKilled = false
  const { out, err } = await hosts.operator.run(['apply', file, '-o', 'events'], {
    ...options,
    onEvent: (event, { pid }) => {
      if (!wasKilled && started(step)(event)) wasKilled = process.kill(pid, 'SIGKILL')
    },
  })

  expect(wasKilled, out.slice(-3000) + err).toBe(true)
}

const networkState = `ip -d link; ip route; nft list tables; nft list chains; pgrep -l flanneld
find /etc/cni/net.d /etc/quorate /usr/local/libexec/quorate /var/lib/quorate/stamps -type f`

const readNetworks = (): Promise<string[]> =>
  Promise.all(machines.map(({ name }) => hosts.sh(name, networkState)))

const expectSettled = async (file: string): Promise<void> => {
  const { out, err } = await ok('apply', file, '-o', 'json')
  expect(JSON.parse(out), err).toMatchObject({ changed: 0 })
}

inOrder()

beforeAll(async () => {
  await hosts.boot()

  // A host gets no image if its disk is nearly full, and that of this computer may be.
  const directory = '/var/lib/containerd'
  for (const { name } of machines) {
    await hosts.sh(name, `mkdir -p ${directory}; mount -t tmpfs -o size=4g images ${directory}`)
  }

  for (const { archive, reference } of flannel.images) {
    await ok('image', 'load', '--file', routedFile, archive, '--name', reference)
  }
})

it('repairs a first build whose pod routes cannot be set', async () => {
  await killApplyAt(routedFile, 'claims/hold')
  await setUpRoutedNetwork(hosts.lab, machines)
  for (const { name } of machines) {
    await hosts.sh(name, 'ip route flush proto 114; ! systemctl restart quorate-network.service')
  }

  expect((await run('plan', vxlanFile)).out).toContain('previous pod network is removed')
  await ok('apply', vxlanFile)
  await expectSettled(vxlanFile)
})

it('refuses with a pod of the user, and changes nothing', async () => {
  const onWorker = `--overrides=${JSON.stringify({ spec: { nodeName: 'w-1' } })}`
  await hosts.kubectl('run', 'web', `--image=${agnhostImage(defaults)}`, onWorker, '--', 'netexec')
  await hosts.kubectl('wait', 'pod/web', '--for=condition=Ready', '--timeout=120s')
  const before = await readNetworks()

  for (const args of [
    ['plan', flannelFile],
    ['apply', flannelFile, '--dry-run'],
    ['apply', flannelFile],
  ]) {
    const { exit, out, err } = await run(...args)
    expect(out + err).toMatch(/Q4063.*it has Pod default\/web\n.*delete these objects/)
    expect(exit).toBe(1)
  }

  expect(await readNetworks()).toEqual(before)
})

it('lowers the MTU, and running pods still exchange large responses', async () => {
  const getPod = (field: string) => hosts.kubectl('get', 'pod/web', `-o=jsonpath={${field}}`)
  const containers = await getPod('.status.containerStatuses')

  const { out, err } = await ok('apply', smallerMtuFile)
  expect(out + err).toContain('new pods get the MTU 1300. Running pods keep theirs')

  const url = `http://${await getPod('.status.podIP')}:8080/echo`
  const script = `pid=$(pgrep -n agnhost)
nsenter -t $pid -n curl -sS -m 30 --noproxy '*' -d "msg=$(printf %060000d 0)" ${url} | wc -c`
  expect(Number(await hosts.sh('cp-1', script))).toBe(60_000)
  expect(await getPod('.status.containerStatuses')).toBe(containers)

  await hosts.kubectl('delete', 'pod/web', '--now')
})

it('changes to flannel after an interruption, and flannel takes the private interface', async () => {
  await killApplyAt(flannelFile, 'pod-network/pods')
  await ok('apply', flannelFile)

  for (const network of await readNetworks()) {
    expect(network).toMatch(/vxlan id 1 local 10\.99\.0\.\d+ dev host0/)
    expect(network).not.toMatch(/[-_]vxlan|vxlan-|pod-routes|proto 114|ip quorate\b|10-quorate/)
  }
})

it('changes back, and removes flannel', async () => {
  await ok('apply', vxlanFile)
  await expectSettled(vxlanFile)

  for (const network of await readNetworks()) expect(network).not.toMatch(/flannel|cni0|changing/i)
  expect(await hosts.kubectl('get', 'daemonsets,secrets', '-A')).not.toContain('flannel')
})

it('returns to the previous network after an interruption', async () => {
  await killApplyAt(flannelFile, 'pod-network/pods')
  await ok('apply', vxlanFile)
})
