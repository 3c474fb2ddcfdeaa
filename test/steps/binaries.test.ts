import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { sha256 } from '../../src/base/sha256.js'
import { getBundleContent } from '../../src/bundle/ready.js'
import { sameBinariesAs } from '../../src/bundle/same-binaries.js'
import { guestScript } from '../../src/machine/guest-script.js'
import { runProcess } from '../../src/machine/process.js'
import type { Role } from '../../src/model/cluster.js'
import {
  type BundlePart,
  formatBundleStamp,
  installBinaries,
  mixedBundleStamp,
  uploadBinaries,
  uploadStamp,
} from '../../src/steps/binaries.js'
import type { StepContext } from '../../src/steps/context.js'
import { balancerBinaryPaths } from '../../src/steps/packaged-binaries.js'
import { stampPath } from '../../src/steps/stamp.js'

const old = {
  kubelet: 'v1.36.3',
  'kube-apiserver': 'v1.36.3',
  containerd: 'v2.4.2',
  runc: 'v1.5.2',
  etcd: 'v3.6.16',
  coredns: 'v1.14.7',
}

const next = { ...old, kubelet: 'v1.37.3', 'kube-apiserver': 'v1.37.3' }

/** A machine with an old bundle, for which a new one is available. */
const machine = (
  roles: Role[],
  bundleVersions: Record<string, string>,
  files: Record<string, string> = {},
) => {
  const units = {
    'kubelet.service': 'active',
    'containerd.service': 'active',
    'etcd.service':
      roles.includes('etcd') && !roles.includes('control-plane') ? 'active' : 'inactive',
  }

  const present = Object.fromEntries(balancerBinaryPaths.map((path) => [path, 'present']))
  return {
    cluster: {
      kubernetesVersion: old.kubelet,
      machines: [{ name: 'm', address: '10.99.0.21', roles }],
      balancer: 'haproxy-keepalived',
    },
    facts: async () => ({
      files: {
        ...present,
        [stampPath('bundle')]: sha256(formatBundleStamp('old', 'control-plane')),
        ...files,
      },
      units,
      versions: old,
    }),
    bundleDigest: 'new',
    bundleVersions,
  } as unknown as StepContext
}

describe('new programs on a machine', () => {
  it.each<[Role[], Record<string, string>, string[]]>([
    [['control-plane', 'etcd'], next, ['api-server', 'etcd', 'kubelet']],
    [['control-plane'], next, ['api-server', 'kubelet']],
    [['worker'], next, ['kubelet']],
    [['worker'], { ...old, containerd: 'v2.5.0' }, ['kubelet']],
    [['control-plane', 'etcd'], { ...old, runc: 'v1.6.0' }, ['kubelet']],
    // The next step restarts the member, because the manifest of its pod changes.
    [['control-plane', 'etcd'], { ...old, etcd: 'v3.7.4' }, []],
    [['worker'], { ...old, coredns: 'v1.15.0' }, []],
    // Built in another way.
    [['worker'], old, ['kubelet']],
    [['etcd'], { ...old, etcd: 'v3.7.4' }, ['etcd']],
  ])('of a machine with %s interrupt what they restart', async (roles, versions, interrupts) => {
    expect(await installBinaries.observe(machine(roles, versions), 'm')).toMatchObject({
      state: 'todo',
      interrupts,
    })
  })

  it('restart nothing if an update of single components has brought all of them', async () => {
    const files = { [stampPath('bundle')]: sha256(mixedBundleStamp) }
    expect(
      await installBinaries.observe(machine(['control-plane', 'etcd'], old, files), 'm'),
    ).toMatchObject({
      state: 'todo',
      interrupts: [],
    })
  })

  it('restart nothing if only the tags of images are new', async () => {
    const [[bundleDigest, previous]] = Object.entries(sameBinariesAs)
    const ctx = {
      ...machine(['worker'], old, {
        [stampPath('bundle')]: sha256(formatBundleStamp(previous, 'worker')),
      }),
      bundleDigest,
    }

    expect((await uploadBinaries.observe(ctx, 'm')).state).toBe('todo')
    expect(await installBinaries.observe(ctx, 'm')).toEqual({
      state: 'todo',
      reason: 'no program changes its version',
      interrupts: [],
    })
  })

  it.each([
    [[], ['metrics-server']],
    [['metallb', 'local-path'], ['local-path']],
  ])('restart nothing if the add-ons %j become %j', async (before, after) => {
    const [installed, desired] = await Promise.all(
      [before, after].map((optional) =>
        getBundleContent({ kubernetesVersion: old.kubelet, optional }),
      ),
    )
    const files = {
      [stampPath('bundle')]: sha256(formatBundleStamp(installed.digest, 'control-plane')),
    }
    const ctx = { ...machine(['control-plane', 'etcd'], old, files), bundleDigest: desired.digest }

    expect((await uploadBinaries.observe(ctx, 'm')).state).toBe('todo')
    expect(await installBinaries.observe(ctx, 'm')).toEqual({
      state: 'todo',
      reason: 'no program changes its version',
      interrupts: [],
    })
  })

  it('are named in the plan, one for each project', async () => {
    const versions = { ...next, containerd: 'v2.5.0', 'containerd-shim-runc-v2': 'v2.5.0' }
    const reasonOn = async (...roles: Role[]) =>
      installBinaries.observe(machine(roles, versions), 'm')

    expect(await reasonOn('worker')).toMatchObject({
      reason: 'kubelet v1.36.3 becomes v1.37.3, containerd v2.4.2 becomes v2.5.0',
    })
    expect(
      await installBinaries.observe(machine(['etcd'], { ...versions, etcd: 'v3.7.4' }), 'm'),
    ).toMatchObject({
      reason: 'etcd v3.6.16 becomes v3.7.4',
    })
  })

  it('are not replaced by those for another architecture, from whose computer everything else can be changed', async () => {
    const from = (ctx: StepContext): StepContext => ({
      ...ctx,
      facts: async (name) => ({ ...(await ctx.facts(name)), processor: 'riscv64' }),
    })

    expect(await uploadBinaries.observe(from(machine(['worker'], next)), 'm')).toMatchObject({
      state: 'blocked',
      problem: { code: 'Q4202' },
    })

    const same = { [stampPath('bundle')]: sha256(formatBundleStamp('new', 'worker')) }
    expect((await uploadBinaries.observe(from(machine(['worker'], next, same)), 'm')).state).toBe(
      'done',
    )
  })

  it('are uploaded before they are installed', async () => {
    const uploaded = { [uploadStamp]: sha256(formatBundleStamp('new', 'worker')) }
    expect((await uploadBinaries.observe(machine(['worker'], next), 'm')).state).toBe('todo')
    expect((await uploadBinaries.observe(machine(['worker'], next, uploaded), 'm')).state).toBe(
      'done',
    )
    expect((await installBinaries.observe(machine(['worker'], next, uploaded), 'm')).state).toBe(
      'todo',
    )
  })

  it.each<[Role, BundlePart, Role]>([
    ['balancer', 'none', 'worker'],
    ['worker', 'worker', 'control-plane'],
  ])('are uploaded again if a %s gets another role that needs more', async (before, part, role) => {
    const uploaded = { [stampPath('bundle')]: sha256(formatBundleStamp('new', part)) }
    expect((await uploadBinaries.observe(machine([before], next, uploaded), 'm')).state).toBe(
      'done',
    )
    expect((await uploadBinaries.observe(machine([before, role], next, uploaded), 'm')).state).toBe(
      'todo',
    )
  })

  it('count as neither bundle while they are installed, so that an interrupted change can be rolled back', async () => {
    const root = mkdtempSync(join(tmpdir(), 'quorate-programs-'))
    const [from, stamp] = [join(root, 'next'), join(root, 'bundle')]
    mkdirSync(join(from, 'root'), { recursive: true })
    for (const path of [stamp, join(from, 'bundle'), join(from, 'root', 'kubelet')]) {
      writeFileSync(path, 'x')
    }

    const script = guestScript('install/install-binaries.sh', { from, stamp })
    const { exit } = await runProcess(['sh'], {
      stdin: `mkdir() { :; }\nmv() { exit 9; }\n${script}`,
      allowFailure: true,
    })

    expect([exit, existsSync(stamp), existsSync(join(from, 'bundle'))]).toEqual([9, false, true])

    rmSync(root, { recursive: true })
  })
})
