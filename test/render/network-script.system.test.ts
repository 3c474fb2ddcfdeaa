import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { mayMount } from '../machine/support/may-mount.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-network-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))

/**
 * Runs the network script of a node with these kernel settings. Returns the new ones and the loaded
 * modules.
 */
const run = (
  conntrackMax: number,
  podSubnet = '',
  retries = 15,
): { size: number; retries: number; modules: string[] } => {
  mkdirSync(join(dir, 'run'), { recursive: true })
  mkdirSync(join(dir, 'etc/quorate'), { recursive: true })
  execFileSync('sh', ['-c', `cp -a /etc/alternatives /etc/ld.so.* ${dir}/etc/`])
  for (const name of ['etc/hosts', 'etc/quorate/hosts', 'etc/quorate/pod-routes']) {
    writeFileSync(join(dir, name), '')
  }
  for (const name of ['sysctl', 'ip', 'nft']) {
    writeFileSync(join(dir, 'run', name), '#!/bin/sh\n', { mode: 0o755 })
  }
  writeFileSync(join(dir, 'run/modprobe'), '#!/bin/sh\necho "$*" > /run/modules\n', { mode: 0o755 })
  writeFileSync(join(dir, 'size'), String(conntrackMax))

  writeFileSync(join(dir, 'retries'), String(retries))
  writeFileSync(
    join(dir, 'network'),
    readFileSync(resolve(import.meta.dirname, '../../guest/services/network.sh')),
  )

  const script = `mount --bind ${dir}/size /proc/sys/net/netfilter/nf_conntrack_max
mount --bind ${dir}/retries /proc/sys/net/ipv4/tcp_retries2
exec 3<${dir}/network
mount --bind ${dir}/etc /etc
mount --bind ${dir}/run /run
PATH=/run:$PATH CLUSTER=prod ADDRESS=10.0.0.1 PODS=10.244.0.0/16 API_ADDRESS= POD_SUBNET=${podSubnet} sh /dev/fd/3 2>/dev/null`

  execFileSync('unshare', ['--mount', '--propagation', 'private', 'sh', '-c', script])
  const modules = readFileSync(join(dir, 'run/modules'), 'utf8').trim().split(' ').slice(1)
  const readNumber = (name: string): number => Number(readFileSync(join(dir, name), 'utf8'))
  return { size: readNumber('size'), retries: readNumber('retries'), modules }
}

it.runIf(mayMount())(
  'closes connections to unresponsive peers early, and keeps a lower limit of the host',
  () => {
    expect(run(0).retries).toBe(8)
    expect(run(0, '', 5).retries).toBe(5)
  },
)

it.runIf(mayMount())('enlarges the connection table of a node, and never makes it smaller', () => {
  expect(run(65_536).size).toBe(262_144)
  expect(run(1_048_576).size).toBe(1_048_576)
})

it.runIf(mayMount())(
  'loads br_netfilter only for another network plugin, because it also affects virtual machines on the host',
  () => {
    expect(run(0, '10.244.0.0/16').modules).toEqual(['overlay', 'nf_conntrack'])
    expect(run(0).modules).toEqual(['overlay', 'nf_conntrack', 'br_netfilter'])
  },
)
