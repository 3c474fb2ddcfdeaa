import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-one-path'
const { file, write, run, ok, ssh, kubectl, settled, down } = clusters(name)
const balancers = [1, 2].map((n) => machine(`lb-${n}`, 10 + n, ['balancer']))
const workers = [1, 2, 3].map((n) => machine(`w-${n}`, 30 + n, ['worker']))

const path = file(name, {
  machines: [...balancers, machine('cp-1', 21, ['control-plane', 'etcd']), ...workers],
})

const readBootIds = (...names) =>
  Promise.all(names.map((host) => ssh(path, host, 'cat /proc/sys/kernel/random/boot_id')))

const expectRefused = async (args, code) => {
  const { exit, err } = await run(args)
  expect([exit, err]).toEqual([1, expect.stringContaining(code)])
}

it('refuses to reboot a machine whose address in the file belongs to another one', async () => {
  await ok(['up', path])
  const before = await readBootIds('w-1', 'w-2')
  const text = readFileSync(path, 'utf8').replace(/0\.3([12])\b/g, (_, last) => `0.3${3 - last}`)
  await expectRefused(['machine', 'reboot', 'w-1', write('swapped', text)], 'Q4441')
  expect(await readBootIds('w-1', 'w-2')).toEqual(before)
})

it('refuses to reboot a node that would come back without Services or kubelet, until up has repaired it', async () => {
  await kubectl(path, '-n', 'kube-system', 'delete', 'configmap', 'kube-proxy')
  await expectRefused(['machine', 'reboot', 'w-1', path], 'Q4446')
  expect((await run(['machine', 'reboot', 'w-1', path, '--dry-run'])).out).toContain('Q4446')

  await ok(['up', path])
  await ssh(path, 'w-1', 'systemctl disable kubelet')
  await expectRefused(['machine', 'reboot', 'w-1', path], 'Q4446')

  await ok(['up', path])
  await ok(['machine', 'reboot', 'w-1', path])
})

it('reboots a load balancer while the kubelet of a worker is down', async () => {
  await ssh(path, 'w-2', 'systemctl stop kubelet')
  expect((await ok(['machine', 'reboot', 'lb-1', path])).err).toMatch(/Q4443 w-2/)
})

it('refuses to reboot the last load balancer that serves', async () => {
  await ssh(path, 'lb-2', 'systemctl stop keepalived haproxy')
  await expectRefused(['machine', 'reboot', 'lb-1', path], 'Q4442')
})

it('repairs the other machines and adds one while a worker does not respond', async () => {
  await ssh(
    path,
    'w-2',
    'systemd-run --on-active=1 --timer-property=AccuracySec=1ms ip link set host0 down; sleep 0.2',
  )

  await expect
    .poll(async () => (await run(['ssh', '--file', path, 'w-2', 'true'])).exit, { timeout: 60_000 })
    .not.toBe(0)

  const result = await ok(['machine', 'add', 'w-4', '--file', path, '-o', 'json'])
  expect(JSON.parse(result.out).leftOut).toEqual(['w-2'])

  const { exit, out } = await run(['up', path])
  expect([exit, out]).toEqual([5, expect.stringContaining('without w-2')])
})

it('removes that worker', async () => {
  await ok(['machine', 'remove', 'w-2', '--file', path])
  await settled(path)
  await down(name)
})
