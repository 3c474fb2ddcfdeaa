import { expect } from 'vitest'
import { clusters, machine } from '../lab/clusters.js'

/** A cluster whose file can have some settings, or none. */
export type SettingsLab = ReturnType<typeof createSettingsLab>

/** Fields of the cluster file, and how their effect shows on a running cluster. */
export interface Setting {
  name: string
  /**
   * Runs once, while the cluster runs without the setting: starts servers on its machines, loads
   * images, creates objects.
   */
  prepare?: (lab: SettingsLab) => Promise<void>
  /** Adds the fields. Other settings use the same mappings. Files go to `lab.cwd`. */
  addTo: (spec, lab: SettingsLab) => void | Promise<void>
  /**
   * Runs after the setting was added, and again after a replacement of machines, an upgrade and a
   * restore.
   */
  expectOn: (lab: SettingsLab) => Promise<void>
  /** For a setting that an absent field keeps: adds the fields that switch it off. */
  switchOff?: (spec) => void
  expectOff: (lab: SettingsLab) => Promise<void>
}

export const smallMachines = [
  machine('lb-1', 11, ['balancer']),
  machine('cp-1', 21, ['control-plane', 'etcd']),
  machine('w-1', 31, ['worker']),
  machine('w-2', 32, ['worker']),
]

/**
 * Creates a lab for testing settings. By default, it has the machines of `smallMachines`. Tests
 * replace w-2, but never lb-1, so servers for a setting run there.
 */
export const createSettingsLab = (
  name: string,
  settings: readonly Setting[],
  base: Record<string, unknown> = { machines: smallMachines },
) => {
  const lab = clusters(name)
  const file = lab.file(name, base)
  const settingsLab = {
    ...lab,
    name,
    file,
    /** The file without settings. A test changes it together with the cluster. */
    base,
    /** Environment variables for each change, such as secrets. */
    env: {} as Record<string, string>,
    machines: (role: string): string[] =>
      base.machines.filter(({ roles }) => roles.includes(role)).map((host) => host.name),
    writeSpec: (spec: Record<string, unknown>): string => lab.file(name, spec),
    kubectl: async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out,
    ssh: (host: string, script: string): Promise<string> => lab.ssh(file, host, script),
    change: (...args: string[]) => lab.ok(args, { env: settingsLab.env, limitMs: 1_200_000 }),
    prepare: async (): Promise<void> => {
      await settingsLab.change('up', file)
      for (const setting of settings) await setting.prepare?.(settingsLab)
    },
    /** Applies the file with these settings. A second `up` must have nothing to do. */
    apply: async (desired: readonly Setting[], ...flags: string[]): Promise<void> => {
      const spec = structuredClone(base)
      for (const setting of settings) {
        if (!desired.includes(setting)) setting.switchOff?.(spec)
      }
      for (const setting of desired) await setting.addTo(spec, settingsLab)
      lab.file(name, spec)
      await settingsLab.change('up', file, ...flags)

      const { out, err } = await settingsLab.change('up', file, '-o', 'json')
      expect(JSON.parse(out), err).toMatchObject({ alreadyUp: true, changes: [] })
    },
  }

  return settingsLab
}
