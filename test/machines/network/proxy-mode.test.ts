import { existsSync } from 'node:fs'
import { beforeAll, expect, it } from 'vitest'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { clusters, machine } from '../../support/lab/clusters.js'

/** With dual stack and nginx. The mode ipvs is in ../vm. Each test needs the one before. */
const name = 't-proxy-mode'
const lab = clusters(name, 't-ipvs')

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
  machine('w-1', 31, ['worker', 'balancer']),
  machine('w-2', 32, ['worker']),
].map((host) => ({ ...host, ipv6Address: `fd00:10:99::${host.address.split('.')[3]}` }))

const endpoint = { address: '10.99.0.10', ipv6Address: 'fd00:10:99::10' }

const fileWith = (mode: string) =>
  lab.file(name, {
    endpoint,
    balancer: 'nginx-keepalived',
    network: { ipv6: {} },
    kubeProxy: { config: { mode } },
    machines,
  })

const file = fileWith('iptables')
const readProxyMode = (host: string) => lab.ssh(file, host, 'curl -s 127.0.0.1:10249/proxyMode')

const fromPod = (command: string) =>
  lab.ssh(file, 'w-1', `nsenter --net -t $(pgrep -f '^/agnhost porter') ${command}`)

beforeAll(() => lab.upTwice(file))

it('kube-proxy serves with iptables', async () => {
  for (const host of machines) expect(await readProxyMode(host.name)).toBe('iptables')
  expect(
    await lab.ssh(
      file,
      'w-2',
      `curl -sm 5 --cacert /etc/kubernetes/pki/ca.crt 'https://[${endpoint.ipv6Address}]:6443/readyz'`,
    ),
  ).toBe('ok')
})

it('behind a firewall, Services work, and one without pods rejects connections', async () => {
  const dropForwarding = 'for program in iptables ip6tables; do $program -P FORWARD DROP; done'
  for (const host of ['w-1', 'w-2']) {
    await lab.ssh(file, host, `${dropForwarding}; systemctl restart quorate-network.service`)
  }
  await lab.ok(['check', file])

  await lab.kubectl(
    file,
    'create',
    'service',
    'clusterip',
    'empty',
    '--tcp=80',
    '--clusterip=10.96.0.99',
  )

  // Status 7 of curl is a refusal, 28 a timeout.
  await expect.poll(() => fromPod('curl -sm 2 http://10.96.0.99 || echo $?')).toBe('7\n')
})

it('a reboot waits for the rules', async () => {
  await lab.ok(['machine', 'reboot', 'w-2', file])
  await lab.ok(['check', file])
})

it('the mode changes only to nftables, which leaves no previous rule, and fails no connection to a Service', async () => {
  const { err } = await lab.run(['plan', fileWith('ipvs')])
  expect(err).toMatch(
    new RegExp(`${problemCodes['field-cannot-change']}|${problemCodes['kernel-module-missing']}`),
  )

  const loop =
    'while sleep 0.2; do curl -sko /dev/null -m 3 https://10.96.0.1; echo $? >> /run/results; done'
  await lab.ssh(
    fileWith('iptables'),
    'w-2',
    `echo '${loop}' > /run/loop; systemd-run --quiet sh /run/loop`,
  )

  await lab.upTwice(fileWith('nftables'))
  expect(await lab.ssh(file, 'w-2', 'sort -u /run/results')).toBe('0\n')

  for (const host of machines) {
    expect(await readProxyMode(host.name)).toBe('nftables')
    expect(await lab.ssh(file, host.name, 'iptables-save; ip6tables-save')).not.toContain('KUBE-S')
  }

  expect((await lab.run(['up', fileWith('iptables')])).err).toContain(
    problemCodes['field-cannot-change'],
  )
})

it('a lab with ipvs needs that module', async () => {
  const single = lab.file('t-ipvs', {
    kubeProxy: { config: { mode: 'ipvs' } },
    machines: [machine('cp-1', 21, ['control-plane', 'etcd', 'balancer'])],
  })
  const { err } = await lab.run(['up', single])

  expect(err.includes(problemCodes['kernel-module-missing']), err).toBe(
    !existsSync('/proc/net/ip_vs'),
  )
})
