import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { packageScript } from '../../src/machine/package-script.js'
import { parsePackageUpdate, updateBalancerPackages } from '../../src/steps/balancer-packages.js'
import type { StepContext } from '../../src/steps/context.js'
import { balancerConfigPaths } from '../../src/steps/units.js'
import { keepalivedConfigPath } from '../../src/virtual-ip/keepalived/config.js'
import { stacked } from '../render/support/clusters.js'
import { fakeFleet } from '../support/fake-machine.js'

it('reads what apt would install, and what an interrupted update has left', () => {
  const text = `Stale
Inst haproxy [2.6.12-1+deb12u3] (2.6.12-1+deb12u4 Debian-Security:12/stable-security [amd64])
Inst libnew1 (1.0 Debian:12.11/stable [amd64])
Conf haproxy (2.6.12-1+deb12u4 Debian-Security:12/stable-security [amd64])
Conf keepalived (1:2.2.7-1+b2 Debian:12.11/stable [amd64])
Restart nginx
`

  expect(parsePackageUpdate(text)).toEqual({
    packages: [
      { name: 'haproxy', from: '2.6.12-1+deb12u3', to: '2.6.12-1+deb12u4' },
      { name: 'libnew1', from: '', to: '1.0' },
    ],
    unfinished: ['keepalived', 'nginx'],
    stale: true,
  })
  expect(parsePackageUpdate('')).toEqual({ packages: [], unfinished: [], stale: false })
})

it('installs only packages of the load balancer with a newer version, not what they depend on', async () => {
  const cluster = { ...stacked(), balancer: 'nginx-keepalived' as const }
  const installLine = (name: string): string => `Inst ${name} [1] (2 Debian [amd64])\n`
  const { machine, fakes } = fakeFleet(cluster.machines, (script) =>
    script.includes('newer-packages.sh')
      ? { stdout: ['nginx', 'libnginx-mod-stream', 'libssl3'].map(installLine).join('') }
      : {},
  )

  const facts = async () => ({
    reachable: true,
    units: { 'keepalived.service': 'active' },
    written: [keepalivedConfigPath],
  })

  await updateBalancerPackages.run(
    { cluster, fleet: { machine }, facts, invalidateCache: () => {} } as unknown as StepContext,
    'lb-1',
  )

  const script = fakes.get('lb-1')?.scripts.at(-1) ?? ''
  expect(script).toMatch(/^packages=.*nginx libnginx-mod-stream'/m)
  expect(script).toMatch(/^hand_over=keepalived.service$/m)
})

describe('an update of Pacemaker', () => {
  const base = stacked()
  const machines = [1, 2, 3].map((number) => ({
    name: `lb-${number}`,
    address: `10.99.0.${number}`,
    roles: ['balancer' as const],
  }))

  const cluster = { ...base, machines, balancer: 'haproxy-pacemaker' as const }
  const stdout =
    'Part libknet1\nPart libqb100\nInst libknet1 [1] (2 Debian [amd64])\nInst libc6 [1] (2 Debian [amd64])\n'

  const withStopped = (stoppedMachine: string) => {
    const { machine, fakes } = fakeFleet(machines, (script) =>
      script.includes('newer-packages.sh') ? { stdout } : {},
    )

    const facts = async (name: string) => ({
      reachable: true,
      units: {
        'corosync.service': 'active',
        'pacemaker.service': name === stoppedMachine ? 'failed' : 'active',
      },
      written: balancerConfigPaths,
    })

    const ctx = {
      cluster,
      fleet: { machine },
      facts,
      invalidateCache: () => {},
    } as unknown as StepContext
    return {
      ctx,
      updates: () =>
        fakes.get('lb-1')?.scripts.filter((script) => script.includes('update-balancer.sh')) ?? [],
    }
  }

  it('includes its libraries, and stops both services', async () => {
    const { ctx, updates } = withStopped('')

    await updateBalancerPackages.run(ctx, 'lb-1')

    expect(updates()[0]).toMatch(/^packages=libknet1$/m)
    expect(updates()[0]).toMatch(/^hand_over=.*corosync.service pacemaker.service/m)
  })

  it('is refused if the other balancers have no quorum', async () => {
    const { ctx, updates } = withStopped('lb-3')

    expect(await updateBalancerPackages.observe(ctx, 'lb-1')).toMatchObject({
      state: 'blocked',
      problem: { code: 'Q4641' },
    })
    await expect(updateBalancerPackages.run(ctx, 'lb-1')).rejects.toMatchObject({
      problem: { code: 'Q4641' },
    })
    expect(updates()).toEqual([])
  })
})

/** Runs the scripts on a host whose apt, dpkg and systemd only record their arguments. */
describe('an update of the packages of a load balancer', () => {
  let dir = ''

  const stubCommand = (name: string, text = ''): void => {
    writeFileSync(join(dir, name), `#!/bin/sh\necho "${name} $*" >> ${dir}/log\n${text}\n`)
    chmodSync(join(dir, name), 0o755)
  }

  const run = (
    path: string,
    parameters: Record<string, string>,
  ): { exit: number; calls: string[]; stderr: string } => {
    writeFileSync(join(dir, 'log'), '')
    const input = packageScript(path, {
      packages: 'haproxy keepalived',
      sources: '',
      services: 'haproxy:/usr/sbin/haproxy keepalived:/usr/sbin/keepalived',
      ...parameters,
    })

    let [exit, stderr] = [0, '']
    try {
      execFileSync('/bin/sh', [], {
        input,
        env: { PATH: `${dir}:${process.env.PATH}` },
        stdio: 'pipe',
      })
    } catch (error) {
      const failure = error as { status: number; stderr: Buffer }
      ;[exit, stderr] = [failure.status, String(failure.stderr)]
    }

    const output = readFileSync(join(dir, 'log'), 'utf8').split('\n')
    const calls = output.flatMap(
      (line) =>
        /systemctl (?:stop|start) \S+|apt-get install.*(?:--download-only)?/.exec(line)?.[0] ?? [],
    )

    return {
      exit,
      stderr,
      calls: calls.map((call) =>
        call.replace(/^apt-get.*(--download-only).*/, 'download').replace(/^apt-get.*/, 'install'),
      ),
    }
  }

  const update = (handOver: string) => run('install/update-balancer.sh', { hand_over: handOver })

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'quorate-balancer-'))
    for (const name of ['apt-get', 'dpkg', 'systemctl']) stubCommand(name)
    stubCommand('dpkg-query', 'echo installed haproxy')
  })

  afterEach(() => rmSync(dir, { recursive: true, force: true }))

  const [stop, start] = ['stop', 'start'].map((action) => `systemctl ${action} keepalived.service`)

  it('begins when the packages are downloaded and another load balancer has the virtual IP', () => {
    expect(update('keepalived.service')).toMatchObject({
      exit: 0,
      calls: ['download', stop, 'install', start],
    })
  })

  it('keeps the virtual IP if there is no other load balancer', () => {
    expect(update('')).toMatchObject({ exit: 0, calls: ['download', 'install'] })
  })

  it('interrupts nothing if the packages cannot be downloaded', () => {
    stubCommand('apt-get', 'exit 100')

    expect(update('keepalived.service')).toMatchObject({ exit: 100, calls: ['download'] })
  })

  it('starts keepalived again if the installation fails', () => {
    stubCommand('apt-get', 'case "$*" in *--download-only*) ;; *) exit 100 ;; esac')

    expect(update('keepalived.service')).toMatchObject({
      exit: 100,
      calls: ['download', stop, 'install', start],
    })
  })

  it('is refused before any change if a package is on hold', () => {
    stubCommand('systemctl', '[ "$1" != is-active ]')
    stubCommand('apt-get', 'echo "E: Held packages were changed" >&2; exit 100')

    const result = run('install/newer-packages.sh', { refresh: '', unit: 'x' })

    expect(result).toMatchObject({ exit: 100, stderr: expect.stringContaining('Held packages') })
  })
})
