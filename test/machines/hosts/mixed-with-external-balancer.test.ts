// An old, a new and a minimal host behind an external balancer, with pod traffic in VXLAN.

import { beforeAll, expect, it } from 'vitest'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { openLifeOnKinds } from '../../support/hosts/life-on-kinds.js'
import { startCheckingBalancer } from '../../support/lab/external-services.js'

const address = '10.99.0.9'
const life = openLifeOnKinds('t-kinds-external', ['control-plane', 'etcd', 'worker'], {
  endpoint: { address },
  balancer: 'external',
  // The drill expects an external balancer to check as often as this profile does.
  timing: 'standard',
  network: { encapsulation: 'vxlan' },
})
const { lab, ok, operator, sh } = life.hosts

beforeAll(() => {
  const servers = life.machines.map((machine) => machine.address)
  startCheckingBalancer(lab.paths.namespace, operator.cwd, address, servers)
})

life.testInstallation()

it('installs tar in an existing cluster, and only warns while the host is offline', async () => {
  const readProcesses = () => sh('minimal', "pgrep -x 'kubelet|containerd|kube-apiserver|etcd'")
  const processes = await readProcesses()
  await sh('minimal', 'dpkg --purge --force-remove-essential tar && mv /srv/packages /srv/offline')

  const { err } = await ok('apply', life.file)
  expect(err).toContain(problemCodes['host-lacks-programs'])
  expect(err).toContain('apt-get install -y tar')

  await sh('minimal', 'mv /srv/offline /srv/packages')
  await ok('apply', life.file)

  expect(await sh('minimal', 'tar --version')).toContain('GNU tar')
  expect(await readProcesses()).toBe(processes)
})

life.testOperation()
life.testFaultScripts(['overload-lists', 'overload-processor', 'containerd-kill', 'etcd-wiped'])
life.testRemoval()
