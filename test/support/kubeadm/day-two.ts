import { readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { inOrder } from '../lab/in-order.js'
import { isReleaseRun } from '../release-run.js'
import { type Owner, waitOptions } from './owner.js'
import type { Release } from './releases.js'

export const file = 'shop.yaml'

/**
 * The application responds through its Service, all checks pass, and the cluster needs no change.
 */
export const expectServing = async ({ ok }: Owner): Promise<void> => {
  const kubectl = (...args: string[]) => ok('kubectl', '--file', file, '--', '-n', 'shop', ...args)
  await vi.waitFor(async () => {
    expect(
      await kubectl(
        'exec',
        'deployment/web',
        '--',
        'curl',
        '-sS',
        '-m',
        '5',
        'http://web.shop/hostname',
      ),
    ).toMatch(/^web-/)
  }, waitOptions)

  await ok('check', file)
  expect(JSON.parse(await ok('apply', file, '-o', 'json'))).toMatchObject({ changed: 0 })
}

/**
 * The application has one node, and a pod without a controller, so each drain needs --accept-loss.
 */
export const upgradeTo = async (owner: Owner, release: Release): Promise<void> => {
  await owner.provide(release)
  await owner.ok('upgrade', file, '--to', release.version, '--accept-loss')

  const versions = await owner.ok(
    'kubectl',
    '--file',
    file,
    '--',
    'get',
    'nodes',
    '-o',
    'jsonpath={..kubeletVersion}',
  )

  expect([...new Set(versions.split(' '))]).toEqual([release.version])
  await expectServing(owner)
}

export const readRunningEtcdVersions = async ({ ok }: Owner): Promise<string[]> => [
  ...new Set((await ok('etcd', 'status', file, '-o', 'json')).match(/(?<="version": ?")3\.\d+/g)),
]

type Operation = 'renew' | 'reboot' | 'restore' | 'replace'

/** Adds the test of a takeover, and those of the day-two operations after it. */
export const testTakeoverAndDayTwo = (owner: Owner, only?: readonly Operation[]): void => {
  inOrder()
  beforeAll(owner.start)

  it('is taken over without a restart of the application', async () => {
    await owner.ok('adopt', `${owner.habits.user ?? 'root'}@cp-1`, '--name', 'shop')
    await owner.ok('apply', file)
    await owner.expectUndisturbed()
    await expectServing(owner)
  })

  testDayTwo(owner, only)
}

/**
 * Adds the tests of a cluster that was taken over and has three control planes. Each test needs the
 * one before. One file runs them all. The others name in `only` the operations that differ most for
 * their cluster, and run the rest for a release.
 */
export const testDayTwo = (owner: Owner, only?: readonly Operation[]): void => {
  const { ok, kubectl, expectUndisturbed } = owner
  const listConfigMaps = () => kubectl('-n shop get configmaps -o name')

  const testOperation = (operation: Operation, title: string, test: () => Promise<void>): void => {
    if (isReleaseRun || !only || only.includes(operation)) it(title, test)
  }

  testOperation('renew', 'renews its certificates', async () => {
    await ok('certs', 'renew', file)
    await vi.waitFor(expectUndisturbed, waitOptions)
  })

  testOperation(
    'reboot',
    'reboots the control plane that had the virtual IP, and the worker',
    async () => {
      await owner.withRestarts(ok('machine', 'reboot', 'cp-1', file))
      await vi.waitFor(expectUndisturbed, waitOptions)
      await owner.withRestarts(ok('machine', 'reboot', 'w-1', file, '--force', '--accept-loss'))
      await expectServing(owner)
    },
  )

  testOperation(
    'restore',
    'restores the backup from before the takeover, and a new one',
    async () => {
      await kubectl('-n shop create configmap later')
      const { name } = JSON.parse(
        await ok('backup', 'create', file, '--to', owner.cwd, '-o', 'json'),
      )
      const state = join(owner.cwd, 'state')
      const takeoverBackup = readdirSync(state, { recursive: true, encoding: 'utf8' }).find(
        (path) => basename(path).includes('before-takeover'),
      )

      const readPodSubnets = () => kubectl("get nodes -o jsonpath='{..podCIDR}'")
      const before = await readPodSubnets()
      await ok('restore', join(state, takeoverBackup), '--yes', 'shop')
      expect(await readPodSubnets()).toBe(before)
      expect(await listConfigMaps()).not.toContain('later')

      await ok('restore', name, '--yes', 'shop')
      expect(await listConfigMaps()).toContain('later')
      await expectServing(owner)
    },
  )

  testOperation('replace', 'replaces a control plane', async () => {
    await owner.reinstall('cp-3')
    await ok('machine', 'replace', 'cp-3', file)
    await expectServing(owner)
  })
}
