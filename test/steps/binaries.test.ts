import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { sha256 } from '../../src/base/sha256.js'
import { getBundleContent } from '../../src/bundle/ready.js'
import { sameBinariesAs } from '../../src/bundle/same-binaries.js'
import { getUnrecordedVersions } from '../../src/config/component-versions.js'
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

const oldVersions = {
  kubelet: 'v1.36.3',
  'kube-apiserver': 'v1.36.3',
  containerd: 'v2.4.2',
  runc: 'v1.5.2',
  etcd: 'v3.6.16',
  coredns: 'v1.14.7',
}

const heldVersions = getUnrecordedVersions('3.6')
const newVersions = { ...oldVersions, kubelet: 'v1.37.3', 'kube-apiserver': 'v1.37.3' }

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

  const balancerFiles = Object.fromEntries(balancerBinaryPaths.map((path) => [path, 'present']))
  return {
    cluster: {
      kubernetesVersion: oldVersions.kubelet,
      heldVersions,
      machines: [{ name: 'm', address: '10.99.0.21', roles }],
      balancer: 'haproxy-keepalived',
    },
    facts: async () => ({
      files: {
        ...balancerFiles,
        [stampPath('bundle')]: sha256(formatBundleStamp('old', 'control-plane')),
        ...files,
      },
      units,
      versions: oldVersions,
    }),
    bundleDigest: 'new',
    bundleVersions,
  } as unknown as StepContext
}

describe('new binaries on a machine', () => {
  it.each<[Role[], Record<string, string>, string[]]>([
    [['control-plane', 'etcd'], newVersions, ['api-server', 'etcd', 'kubelet']],
    [['control-plane'], newVersions, ['api-server', 'kubelet']],
    [['worker'], newVersions, ['kubelet']],
    [['worker'], { ...oldVersions, containerd: 'v2.5.0' }, ['kubelet']],
    [['control-plane', 'etcd'], { ...oldVersions, runc: 'v1.6.0' }, ['kubelet']],
    // The next step restarts the member, because the manifest of its pod changes.
    [['control-plane', 'etcd'], { ...oldVersions, etcd: 'v3.7.4' }, []],
    [['worker'], { ...oldVersions, coredns: 'v1.15.0' }, []],
    // The same versions from a different build.
    [['worker'], oldVersions, ['kubelet']],
    [['etcd'], { ...oldVersions, etcd: 'v3.7.4' }, ['etcd']],
  ])('of a machine with %s interrupt what they restart', async (roles, versions, interrupts) => {
    expect(await installBinaries.observe(machine(roles, versions), 'm')).toMatchObject({
      state: 'todo',
      interrupts,
    })
  })

  it('restart nothing if an update of single components has already installed all of them', async () => {
    const files = { [stampPath('bundle')]: sha256(mixedBundleStamp) }

    expect(
      await installBinaries.observe(machine(['control-plane', 'etcd'], oldVersions, files), 'm'),
    ).toMatchObject({
      state: 'todo',
      interrupts: [],
    })
  })

  it('restart nothing if only the tags of images are new', async () => {
    const [[bundleDigest, previous]] = Object.entries(sameBinariesAs)
    const ctx = {
      ...machine(['worker'], oldVersions, {
        [stampPath('bundle')]: sha256(formatBundleStamp(previous, 'worker')),
      }),
      bundleDigest,
    }

    expect((await uploadBinaries.observe(ctx, 'm')).state).toBe('todo')
    expect(await installBinaries.observe(ctx, 'm')).toEqual({
      state: 'todo',
      reason: 'no binary changes its version',
      interrupts: [],
    })
  })

  it.each([
    [[], ['metrics-server']],
    [['metallb', 'local-path'], ['local-path']],
  ])('restart nothing if the add-ons %j become %j', async (before, after) => {
    const [installed, desired] = await Promise.all(
      [before, after].map((optional) =>
        getBundleContent({
          kubernetesVersion: oldVersions.kubelet,
          optional,
          componentVersions: heldVersions,
        }),
      ),
    )
    const files = {
      [stampPath('bundle')]: sha256(formatBundleStamp(installed.digest, 'control-plane')),
    }
    const ctx = {
      ...machine(['control-plane', 'etcd'], oldVersions, files),
      bundleDigest: desired.digest,
    }

    expect((await uploadBinaries.observe(ctx, 'm')).state).toBe('todo')
    expect(await installBinaries.observe(ctx, 'm')).toEqual({
      state: 'todo',
      reason: 'no binary changes its version',
      interrupts: [],
    })
  })

  it('are named in the plan, one for each project', async () => {
    const versions = { ...newVersions, containerd: 'v2.5.0', 'containerd-shim-runc-v2': 'v2.5.0' }
    const observeWithRoles = async (...roles: Role[]) =>
      installBinaries.observe(machine(roles, versions), 'm')

    expect(await observeWithRoles('worker')).toMatchObject({
      reason: 'kubelet v1.36.3 becomes v1.37.3, containerd v2.4.2 becomes v2.5.0',
    })
    expect(
      await installBinaries.observe(machine(['etcd'], { ...versions, etcd: 'v3.7.4' }), 'm'),
    ).toMatchObject({
      reason: 'etcd v3.6.16 becomes v3.7.4',
    })
  })

  it('are not replaced by those for another architecture, which blocks no other change', async () => {
    const onRiscV = (ctx: StepContext): StepContext => ({
      ...ctx,
      facts: async (name) => ({ ...(await ctx.facts(name)), processor: 'riscv64' }),
    })

    expect(
      await uploadBinaries.observe(onRiscV(machine(['worker'], newVersions)), 'm'),
    ).toMatchObject({
      state: 'blocked',
      problem: { code: 'Q4202' },
    })

    const currentFiles = { [stampPath('bundle')]: sha256(formatBundleStamp('new', 'worker')) }
    expect(
      (await uploadBinaries.observe(onRiscV(machine(['worker'], newVersions, currentFiles)), 'm'))
        .state,
    ).toBe('done')
  })

  it('are uploaded before they are installed', async () => {
    const stampFiles = { [uploadStamp]: sha256(formatBundleStamp('new', 'worker')) }

    expect((await uploadBinaries.observe(machine(['worker'], newVersions), 'm')).state).toBe('todo')
    expect(
      (await uploadBinaries.observe(machine(['worker'], newVersions, stampFiles), 'm')).state,
    ).toBe('done')
    expect(
      (await installBinaries.observe(machine(['worker'], newVersions, stampFiles), 'm')).state,
    ).toBe('todo')
  })

  it.each<[Role, BundlePart, Role]>([
    ['balancer', 'none', 'worker'],
    ['worker', 'worker', 'control-plane'],
    ['worker', 'worker-only', 'etcd'],
  ])('are uploaded again if a %s gets another role that needs more', async (before, part, role) => {
    const stampFiles = { [stampPath('bundle')]: sha256(formatBundleStamp('new', part)) }

    expect(
      (await uploadBinaries.observe(machine([before], newVersions, stampFiles), 'm')).state,
    ).toBe('done')
    expect(
      (await uploadBinaries.observe(machine([before, role], newVersions, stampFiles), 'm')).state,
    ).toBe('todo')
  })

  it('count as neither bundle while they are installed, so that an interrupted change can be rolled back', async () => {
    const root = mkdtempSync(join(tmpdir(), 'quorate-binaries-'))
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
