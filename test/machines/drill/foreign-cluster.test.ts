import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { getPrimaryProbe } from '../../../src/drill/report/verdict.js'
import { writeHostFiles } from '../../support/kubeadm/build.js'
import { virtualIp } from '../../support/kubeadm/hosts.js'
import { ownersCluster, waitOptions } from '../../support/kubeadm/owner.js'
import { bundled } from '../../support/kubeadm/releases.js'
import { inOrder } from '../../support/lab/in-order.js'
import { servePowerSwitch } from '../../support/power/switch.js'

// A cluster that kubeadm built: first behind the load balancers of the tutorials, then with a
// virtual IP on the control planes and no proxy, as with kube-vip.
const owner = ownersCluster('three', 't-any-foreign', bundled)
const power = servePowerSwitch(owner.lab, owner.cwd)
const controlPlanes = ['cp-1', 'cp-2', 'cp-3']
let withKubeconfig: string[]

const drill = async (expectedExit: number, args: string[]) => {
  const { exit, out, err } = await owner.run(['drill', ...args, '-o', 'json'])
  console.log(err)
  expect(exit, err).toBe(expectedExit)

  const report = JSON.parse(out)
  const controls = report.faults.filter(({ control }) => control)
  expect(controls.map(({ verdict }) => verdict)).toEqual(['pass', 'pass'])

  return report.faults.filter(({ control }) => !control)
}

const listHolders = async (): Promise<string[]> => {
  const addresses = await Promise.all(
    controlPlanes.map((name) => owner.sh(name, 'ip -o -4 address')),
  )
  return controlPlanes.filter((_, i) => addresses[i].includes(`${virtualIp}/`))
}

inOrder()

beforeAll(async () => {
  await owner.start()

  const path = join(owner.cwd, 'admin.conf')
  writeFileSync(path, await owner.sh('cp-1', 'cat /etc/kubernetes/admin.conf'))
  const [, name] = /^ +cluster: (\S+)/m.exec(readFileSync(path, 'utf8'))
  withKubeconfig = ['--kubeconfig', path, ...power.flags, '--yes', name]
})

it('fails with the settings of the tutorials, and leaves nothing in the cluster', async () => {
  const [fault] = await drill(4, [...withKubeconfig, '--only', 'control-plane-power'])

  expect(fault).toMatchObject({
    verdict: 'fail',
    reasons: expect.arrayContaining([expect.objectContaining({ kind: 'outage-serious' })]),
    safety: { verdict: 'valid' },
  })
  await expect
    .poll(() => owner.kubectl('get namespaces -o name'), waitOptions)
    .not.toContain('quorate')
})

it('measures the failover of an address that an unknown program moves', async () => {
  const config = `vrrp_instance api {
  state BACKUP
  nopreempt
  interface host0
  virtual_router_id 52
  advert_int 1
  virtual_ipaddress {
    ${virtualIp}/32
  }
}
`
  for (const name of ['lb-1', 'lb-2']) await owner.sh(name, 'systemctl stop haproxy keepalived')
  for (const name of ['lb-1', 'lb-2']) await owner.lab.powerOff(name)
  for (const name of controlPlanes) {
    await writeHostFiles(owner, name, { '/etc/keepalived/keepalived.conf': config })
    await owner.sh(name, 'systemctl enable -q --now keepalived')
  }

  await vi.waitFor(() => owner.ok('drill', ...withKubeconfig, '--dry-run'), waitOptions)
  const [holder] = await listHolders()
  await owner.kubectl(`label node ${holder} topology.kubernetes.io/zone=a`)

  const [fault] = await drill(0, [...withKubeconfig, '--only', 'machine-power', '--zone', 'a'])

  expect(fault.victim.machines).toEqual([holder])
  expect(await listHolders()).not.toContain(holder)
  // A standby waits for three advertisements.
  expect(getPrimaryProbe(fault).spanMs).toBeGreaterThan(2000)
})

it('finds the holder of that address over SSH, and takes it away', async () => {
  await owner.ok('adopt', '--observe', 'root@cp-1', '--name', 'shop')
  const [holder] = await listHolders()

  const [fault] = await drill(0, [
    'shop',
    '--only',
    'holder-power',
    ...power.flags,
    '--yes',
    'shop',
  ])

  expect(fault).toMatchObject({
    victim: { machines: [holder] },
    predicted: { unknown: true, seriousMs: 15_000 },
    effectProof: { says: 'SSH does not respond' },
  })
  expect(fault.virtualIp.gapMs).toBeGreaterThan(2000)
})

it('cuts off the holder and a worker without a power switch', async () => {
  const [holder] = await listHolders()
  const faults = await drill(0, [
    'shop',
    '--only',
    'holder-isolated,worker-isolated',
    '--yes',
    'shop',
  ])

  expect(faults.map(({ victim }) => victim.machines)).toEqual([[holder], ['w-1']])
  expect(getPrimaryProbe(faults[0]).spanMs).toBeGreaterThan(2000)
})
