import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { parse, stringify } from 'yaml'
import { clusters, machine, started } from '../../support/lab/clusters.js'
import { startWriter } from '../../support/lab/writer.js'

const name = 't-pacemaker'
const lab = clusters(name)
const { cwd, file, run, ok, ssh, kubectl, settled, down } = lab
const virtualIp = '10.99.0.10'

const path = file(name, {
  timing: 'fast',
  machines: [
    ...[1, 2].map((n) => machine(`lb-${n}`, 10 + n, ['balancer'])),
    machine('cp-1', 21, ['control-plane', 'etcd']),
    machine('w-1', 31, ['worker']),
  ],
})

/** Commands edit the file too. */
const edit = (change): void => {
  const document = parse(readFileSync(path, 'utf8'))
  change(document.spec)
  writeFileSync(path, stringify(document))
}

const setBalancer = (kind: string, extraRoles: string[]): void =>
  edit((spec) => {
    spec.balancer = kind
    spec.machines.find((machine) => machine.name === 'cp-1').roles = [
      'control-plane',
      'etcd',
      ...extraRoles,
    ]
  })

const listHolders = async (): Promise<string[]> =>
  JSON.parse((await run(['status', path, '-o', 'json'])).out).observed.virtualIpHolders

const readLines = async (host: string, script: string): Promise<string[]> =>
  (await ssh(path, host, script)).split('\n').filter(Boolean)

/** Corosync's members with their votes, and the nodes that Pacemaker knows. */
const expectMembers = async (...names: string[]): Promise<void> => {
  expect(
    (await readLines('cp-1', "corosync-quorumtool -l | awk '$1 + 0 { print $3, $2 }'")).sort(),
  ).toEqual(names.map((name) => `${name} 1`))
  expect((await readLines('cp-1', "crm_node -l | awk '{ print $2, $3 }'")).sort()).toEqual(
    names.map((name) => `${name} member`),
  )
}

const readContainerIds = async (): Promise<string> =>
  (
    await kubectl(
      path,
      'get',
      'pods',
      '-l',
      'app=shop',
      '-o',
      'jsonpath={.items[*].status.containerStatuses[*].containerID}',
    )
  ).out

/**
 * Returns the writes that needed a second attempt. None may fail, and the application must not
 * restart.
 */
const whileWriting = async (work: () => Promise<unknown>): Promise<string[]> => {
  const before = await readContainerIds()
  const writer = await startWriter(lab, path, virtualIp)
  await work()

  const lines = await writer.stop()
  expect(lines.length).toBeGreaterThan(10)
  expect(lines.filter((line) => line.startsWith('failed'))).toEqual([])
  expect(await readContainerIds()).toBe(before)

  await settled(path)
  return lines.filter((line) => line !== 'ok')
}

/** Kills `up` in the step that needs all balancers, as soon as a command succeeds on a machine. */
const killUpWhen = async (host: string, condition: string): Promise<void> => {
  const { out } = await run(['up', path, '-o', 'events'], {
    onEvent: (event, { pid }) => {
      if (started('balancer/settle')(event)) {
        void ssh(path, host, `timeout 60 sh -c 'until ${condition}; do sleep 0.05; done'`).then(
          () => process.kill(pid, 'SIGKILL'),
        )
      }
    },
  })

  expect(out).toContain('balancer/settle')
  expect(out).not.toContain('"run.finished"')
}

it('changes from two balancers with keepalived to three with Pacemaker, although it is killed, and the address stays', async () => {
  await ok(['up', path])
  const { out: image } = await kubectl(
    path,
    '-n',
    'kube-system',
    'get',
    'deployment',
    'coredns',
    '-o',
    'jsonpath={..image}',
  )

  await kubectl(
    path,
    'create',
    'deployment',
    'shop',
    `--image=${image}`,
    '--',
    '/coredns',
    '-dns.port',
    '5300',
  )

  await kubectl(path, 'rollout', 'status', 'deployment/shop', '--timeout=120s')
  const before = await listHolders()
  setBalancer('haproxy-pacemaker', ['balancer'])
  expect((await ok(['plan', path])).out).toContain(
    'keepalived hands the virtual IP over to Pacemaker',
  )

  const retriedWrites = await whileWriting(async () => {
    await killUpWhen('lb-1', 'systemctl is-active --quiet pacemaker')
    await ok(['up', path])
  })

  expect([retriedWrites, await listHolders()]).toEqual([[], before])
  await expectMembers('cp-1', 'lb-1', 'lb-2')
  expect(
    await readLines(
      'lb-1',
      'systemctl is-enabled keepalived; pidof keepalived; stat -c %a /etc/corosync/authkey',
    ),
  ).toEqual(['disabled', '400'])
})

it('adds a balancer, and removes the one with the address', async () => {
  const [holder] = await listHolders()
  await whileWriting(async () => {
    await ok(['machine', 'add', 'lb-3', '--roles', 'balancer', '--file', path])
    await expectMembers('cp-1', 'lb-1', 'lb-2', 'lb-3')
    await ok(['machine', 'remove', holder, '--file', path])
  })

  await expectMembers(...['cp-1', 'lb-1', 'lb-2', 'lb-3'].filter((host) => host !== holder))
})

/** The balancer that has been there from the start. */
const getOldestBalancer = (): string => parse(readFileSync(path, 'utf8')).spec.machines[0].name

it('refuses to reboot a balancer while another one is dead, and replaces that one', async () => {
  await ssh(
    path,
    'lb-3',
    'systemd-run --on-active=1 --timer-property=AccuracySec=1ms systemctl poweroff --force --force',
  )

  await vi.waitFor(
    async () => expect(await ssh(path, 'cp-1', 'crm_node -l')).toContain('lb-3 lost'),
    { timeout: 60_000, interval: 1000 },
  )
  await vi.waitFor(async () => expect(await listHolders()).toHaveLength(1), { timeout: 60_000 })

  const { exit, err } = await run(['machine', 'reboot', getOldestBalancer(), path])
  expect([exit, err]).toEqual([1, expect.stringContaining('Q4442')])
  expect(
    await whileWriting(() => ok(['machine', 'replace', 'lb-3', path, '--address', '10.99.0.14'])),
  ).toEqual([])
  await expectMembers('cp-1', getOldestBalancer(), 'lb-3')
})

it('reboots the balancer with the address', async () => {
  await ssh(
    path,
    'cp-1',
    `crm_resource -r quorate-turn --move -N lb-3; crm_resource --wait; crm_resource -r quorate-turn --clear`,
  )

  expect(await listHolders()).toEqual(['lb-3'])

  await whileWriting(() => ok(['machine', 'reboot', 'lb-3', path]))
  expect(await listHolders()).not.toContain('lb-3')
})

it('gets another timing and a further address, and repairs a balancer that has lost its key', async () => {
  await ssh(
    path,
    'lb-3',
    'systemctl stop corosync; rm /etc/corosync/authkey /etc/corosync/corosync.conf',
  )

  await ok(['up', path])
  edit((spec) => {
    spec.timing = 'standard'
    spec.endpoint.also = [{ address: '10.99.0.9', virtualRouterId: 9 }]
  })
  await ok(['up', path])
  await settled(path)

  expect(await ssh(path, 'lb-3', 'corosync-cmapctl -g runtime.config.totem.token')).toMatch(
    /= 3000\n/,
  )
  expect(await ssh(path, 'w-1', 'curl -sk -m 10 https://10.99.0.9:6443/readyz')).toBe('ok')
})

it('is restored', async () => {
  const backup = JSON.parse((await ok(['backup', 'create', path, '--to', cwd, '-o', 'json'])).out)
  await kubectl(path, 'create', 'configmap', 'later')
  await ok(['restore', join(cwd, backup.name), path, '--yes', name])
  expect((await kubectl(path, 'get', 'configmaps,deployments', '-o', 'name')).out).toMatch(
    /^(?!.*later).*shop/s,
  )
  await expectMembers('cp-1', getOldestBalancer(), 'lb-3')
})

it('changes back to two balancers with keepalived, although it is killed', async () => {
  setBalancer('haproxy-keepalived', [])
  await whileWriting(async () => {
    await killUpWhen('lb-3', '! systemctl is-active --quiet pacemaker')
    await ok(['up', path])
  })

  for (const host of ['cp-1', getOldestBalancer(), 'lb-3']) {
    expect(
      await readLines(
        host,
        'pidof corosync pacemakerd; systemctl is-enabled corosync pacemaker; ls /etc/corosync/authkey; true',
      ),
    ).toEqual(['disabled', 'disabled'])
  }

  await down(name)
})
