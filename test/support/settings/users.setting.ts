import { afterAll, expect, vi } from 'vitest'
import { parse, stringify } from 'yaml'
import type { CisReport } from '../../../src/check/cis/benchmark.js'
import { type OidcProvider, startProvider } from '../../render/oidc/support/provider.js'
import type { Setting, SettingsLab } from './settings-lab.js'

const waitOptions = { timeout: 90_000, interval: 1000 }

let provider: OidcProvider
afterAll(() => provider?.stop())

/** The name and the groups that the API server sees, or kubectl's error. */
const whoIs = async ({ run, write, file }: SettingsLab, kubeconfig: string): Promise<string> => {
  const args = [
    `--kubeconfig=${write('user-kubeconfig', kubeconfig)}`,
    'auth',
    'whoami',
    '-o',
    'jsonpath={.status.userInfo.username} {.status.userInfo.groups[0]}',
  ]

  const { out, err } = await run(['kubectl', '--file', file, '--', ...args])
  return out || err
}

const buildTokenKubeconfig = async ({ ok, file }: SettingsLab): Promise<string> => {
  const config = parse((await ok(['kubeconfig', file])).out)
  config.users[0].user = { token: await provider.logIn('alice') }
  return stringify(config)
}

const oidc: Setting = {
  name: 'logins with OIDC and with a certificate',
  // The bridge of the lab has the last address of its network.
  prepare: async ({ cwd, name }) => {
    provider = await startProvider(cwd, '10.99.0.254', ['ip', 'netns', 'exec', `quorate-${name}`])
  },
  addTo: (spec, { write }) => {
    const files = spec.controlPlane?.files
    const apiServer = {
      ...files?.apiServer,
      'authentication-config': write('authentication', stringify(provider.configuration)),
    }

    spec.controlPlane = { ...spec.controlPlane, files: { ...files, apiServer } }
  },
  expectOn: async (lab) => {
    const alice = await buildTokenKubeconfig(lab)
    await vi.waitFor(
      async () => expect(await whoIs(lab, alice)).toBe('oidc:alice@corp.example oidc:dev'),
      waitOptions,
    )

    const bob = await lab.ok([
      'kubeconfig',
      lab.file,
      '--user',
      'bob',
      '--group',
      'ops',
      '--ttl',
      '1h',
    ])

    expect(bob.err).toContain('cannot be revoked')
    expect(await whoIs(lab, bob.out)).toBe('bob ops')
  },
  expectOff: async (lab) =>
    expect(await whoIs(lab, await buildTokenKubeconfig(lab))).toContain('Unauthorized'),
}

const readCisReport = async ({ run, file }: SettingsLab): Promise<CisReport> =>
  JSON.parse((await run(['check', file, '--cis', '-o', 'json'])).out)

const cis: Setting = {
  name: 'check --cis',
  addTo: (spec) => {
    spec.security = { profile: 'hardened' }
  },
  expectOn: async (lab) => {
    // Another setting adds static tokens, which the benchmark forbids.
    const listOpenControls = async () =>
      (await readCisReport(lab)).controls.filter(
        ({ id, status }) => id !== '1.2.2' && (status === 'fail' || status === 'unknown'),
      )

    await vi.waitFor(async () => expect(await listOpenControls()).toEqual([]), {
      ...waitOptions,
      timeout: 30_000,
    })
  },
  expectOff: async (lab) => {
    const failedControls = (await readCisReport(lab)).controls.filter(
      ({ status }) => status === 'fail',
    )
    expect(failedControls.map(({ id }) => id)).toEqual(
      expect.arrayContaining(['1.2.1', '1.2.15', '1.2.28', '4.2.14', '5.2.2']),
    )
    expect(failedControls.filter(({ field }) => field !== 'spec.security.profile')).toEqual([])
  },
}

export const settings: Setting[] = [oidc, cis]
