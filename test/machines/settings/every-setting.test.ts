import { join } from 'node:path'
import { beforeAll, describe, it } from 'vitest'
import { knownVersions } from '../../../src/config/versions.js'
import { machine } from '../../support/lab/clusters.js'
import { settings } from '../../support/settings/all.js'
import { createSettingsLab, smallMachines } from '../../support/settings/settings-lab.js'

const [from = '', to = ''] = knownVersions.slice(-2)
const name = 't-settings'

const lab = createSettingsLab(name, settings, {
  kubernetesVersion: from,
  machines: smallMachines,
  etcd: { allowEvenMembers: true },
})

const { file, cwd, change } = lab

const withMachines = (machines: readonly object[]): Promise<void> => {
  lab.base.machines = machines
  return lab.apply(settings)
}

const stages = {
  'added to a running cluster': () => lab.apply(settings),
  'on a new control plane and a replaced worker': async () => {
    await withMachines([...smallMachines, machine('cp-2', 22, ['control-plane', 'etcd'])])
    await change('machine', 'replace', 'w-2', file, '--accept-loss')
  },
  'after an upgrade': async () => {
    await withMachines(smallMachines)
    await change('upgrade', file, '--to', to, '--accept-loss')
    lab.base.kubernetesVersion = to
  },
  'after a restore': async () => {
    const backup = JSON.parse(
      (await change('backup', 'create', file, '--to', cwd, '-o', 'json')).out,
    )
    await change('restore', join(cwd, backup.name), file, '--yes', name)
  },
}

beforeAll(lab.prepare)

// The settings are tested concurrently, so they wait with vi.waitFor: expect.poll would not
// know its test.
describe.each(Object.entries(stages))('a setting, %s', (_, begin) => {
  beforeAll(begin)
  it.concurrent.each(settings)('has its effect: $name', (setting) => setting.expectOn(lab))
})

describe('a setting, removed from a running cluster', () => {
  beforeAll(() => lab.apply([], '--accept-loss'))
  it.concurrent.each(settings)('has no effect: $name', (setting) => setting.expectOff(lab))
})
