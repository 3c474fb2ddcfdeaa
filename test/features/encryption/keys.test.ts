import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { afterAll, describe, expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
import { encryptsSecrets } from '../../../src/features/encryption/model.js'
import { withEncryptionRounds } from '../../../src/features/encryption/operate/phases.js'
import { importBackupEncryptionKeys } from '../../../src/features/encryption/operate/restore.js'
import { validateEncryption } from '../../../src/features/encryption/operate/validate.js'
import {
  generateEncryptionKey,
  saveEncryption,
  startWithKey,
  withReadKey,
} from '../../../src/features/encryption/pki.js'
import {
  encryptionKeysFileName,
  readEncryption,
  renderEncryptionConfig,
  serializeSharedKeys,
  sharedKeysPath,
} from '../../../src/features/encryption/render.js'
import { mergeComponentParts } from '../../../src/render/control-plane-parts.js'
import { stacked } from '../../render/support/clusters.js'
import { fakeFleet } from '../../support/fake-machine.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-keys-'))
afterAll(() => rmSync(root, { recursive: true }))

const security = { profile: 'hardened' }
const [unhardened, hardened] = [
  stacked({ security: { encryptSecrets: false } }),
  stacked({ security }),
]

const userEncryptionFlag = {
  extraArgs: { apiServer: { 'encryption-provider-config': '/etc/kubernetes/pki/mine.yaml' } },
}

const createState = ({ served = true } = {}) => {
  const pki = mkdtempSync(join(root, 'state-'))
  if (served) writeFileSync(join(pki, 'served'), '')
  return { pki, served: join(pki, 'served') }
}

const planRounds = ({ cluster, state }) => withEncryptionRounds([{ cluster, aim: '' }], state)

/** Applies the key edits of a round, and returns its cluster. */
const enterRound = async ({ cluster, keyEdits }, { pki }) => {
  for (const edit of keyEdits) await edit(pki)
  return cluster
}

/** The providers of an API server that starts now. It reads with all and writes with the first. */
const listProviders = async (cluster, { pki }): Promise<string[]> =>
  encryptsSecrets(cluster)
    ? parse(renderEncryptionConfig(await readEncryption(pki))).resources[0].providers.map(
        ({ secretbox }) => secretbox?.keys[0].secret ?? 'plain',
      )
    : ['plain']

it('keeps the keys that a backup has brought to a cluster whose file does not name them', async () => {
  const state = createState()
  await saveEncryption(state.pki, startWithKey(generateEncryptionKey()))
  const rounds = await planRounds({ cluster: stacked(), state })

  expect(rounds.map(({ cluster, keyEdits }) => [encryptsSecrets(cluster), keyEdits])).toEqual([
    [true, []],
  ])
})

it('every API server can read every Secret, wherever commands are killed', async () => {
  const command = fc.record({
    action: fc.constantFrom('on', 'off', 'rotate', 'save', 'restore'),
    killedAfter: fc.nat(14),
  })

  const property = fc.asyncProperty(
    fc.array(command, { maxLength: 6, size: 'max' }),
    fc.boolean(),
    async (commands, endsHardened) => {
      const state = createState()
      const servers = [['plain'], ['plain'], ['plain']]
      let [storedForms, cluster, stepsUntilKill] = [new Set(['plain']), unhardened, 0]
      let backup = { stored: ['plain'], texts: {} }
      const killError = new Error('killed')

      const step = (): void => {
        for (const [writeProvider] of servers) storedForms.add(writeProvider)
        for (const providers of servers) {
          expect(providers).toEqual(expect.arrayContaining([...storedForms]))
        }
        if (stepsUntilKill-- === 0) throw killError
      }

      const restart = async (applied): Promise<void> => {
        for (const i of servers.keys()) {
          step()
          servers[i] = await listProviders(applied, state)
        }

        step()
      }

      const rewrite = async (): Promise<void> => {
        storedForms = new Set()
        step()
      }

      const run = async (action: string): Promise<void> => {
        if (action === 'on' || action === 'off') cluster = action === 'on' ? hardened : unhardened
        const [target, keys] = [{ cluster, state }, await readEncryption(state.pki)]
        if (action === 'save') {
          backup = {
            stored: [...storedForms],
            texts: { [encryptionKeysFileName]: serializeSharedKeys(keys) },
          }
          return
        }

        if (action === 'rotate' && keys && cluster === hardened && !keys.next) {
          await saveEncryption(state.pki, withReadKey(keys, generateEncryptionKey()))
        }
        if (action === 'restore') {
          await importBackupEncryptionKeys(
            { target, baseline: { files: [], owners: new Map() } },
            backup,
            state.pki,
          )
        }

        const [firstRound, ...laterRounds] = await planRounds(target)
        const firstCluster = await enterRound(firstRound, state)
        if (action === 'restore') {
          step()
          storedForms = new Set(backup.stored)
          servers.fill(await listProviders(firstCluster, state))
        }

        await restart(firstCluster)
        for (const round of laterRounds) {
          if (round.preparations.length > 0) await rewrite()
          await restart(await enterRound(round, state))
        }
      }

      for (const { action, killedAfter } of commands) {
        stepsUntilKill = killedAfter
        await run(action).catch((error) => {
          if (error !== killError) throw error
        })
      }

      stepsUntilKill = -1
      await run(endsHardened ? 'on' : 'off')
      expect(servers[0]).toEqual(endsHardened ? [expect.stringMatching(/=$/), 'plain'] : ['plain'])
      expect([...storedForms]).toEqual([servers[0][0]])
    },
  )

  await fc.assert(property, { numRuns: 40, seed: 1 })
})

it('a new cluster encrypts from its first start', async () => {
  const target = { cluster: hardened, state: createState({ served: false }) }
  const [firstRound, ...laterRounds] = await planRounds(target)
  await enterRound(firstRound, target.state)

  expect(await listProviders(hardened, target.state)).toEqual([
    expect.stringMatching(/=$/),
    'plain',
  ])
  expect(laterRounds).toEqual([])
})

it('a switch that failed in its first phase is undone without applying the profile again', async () => {
  const state = createState()
  await enterRound((await planRounds({ cluster: hardened, state }))[0], state)

  expect((await planRounds({ cluster: unhardened, state })).map(({ cluster }) => cluster)).toEqual([
    unhardened,
  ])
})

it('all rounds are known before the first key is stored', async () => {
  const state = createState()
  const rounds = await planRounds({ cluster: hardened, state })

  expect(
    rounds.map(({ preparations = [] }) =>
      preparations.flatMap((prepare) => Object.keys(prepare().work)),
    ),
  ).toEqual([[], [], ['secrets/rewrite']])
  expect(await readEncryption(state.pki)).toBeUndefined()
})

describe('a change is refused', () => {
  const initialKeys = startWithKey(generateEncryptionKey())

  const listProblemCodes = async ({
    cluster = hardened,
    running = hardened,
    localKeys = undefined,
    machineKeys = undefined,
    command = [],
  }) => {
    const [state, fleet] = [createState(), fakeFleet(cluster.machines)]
    if (localKeys) await saveEncryption(state.pki, localKeys)

    const manifest = {
      path: '/etc/kubernetes/manifests/kube-apiserver.yaml',
      content: stringify({ spec: { containers: [{ command }] } }),
    }
    await fleet
      .machine('cp-2')
      .write([
        manifest,
        ...(machineKeys
          ? [{ path: sharedKeysPath, content: serializeSharedKeys(machineKeys) }]
          : []),
      ])

    const owners = new Map(cluster.machines.map(({ name }) => [name, { caDigest: 'a' }]))
    return (
      await validateEncryption({
        target: { cluster, state, fleet },
        baseline: { owners, files: [running] },
      })
    ).map(({ code }) => code)
  }

  it.each([
    [
      'with older keys',
      { localKeys: initialKeys, machineKeys: withReadKey(initialKeys, generateEncryptionKey()) },
      'Q7101',
    ],
    [
      'with other keys of the same age',
      { localKeys: initialKeys, machineKeys: startWithKey(generateEncryptionKey()) },
      'Q7101',
    ],
    [
      'without the keys, also to remove the profile',
      { cluster: unhardened, machineKeys: initialKeys },
      'Q7101',
    ],
    ['if nobody has the keys', {}, 'Q7102'],
    [
      "if the user's configuration would replace the keys",
      { cluster: stacked({ security, ...userEncryptionFlag }), localKeys: initialKeys },
      'Q7103',
    ],
    [
      "if the keys would replace the user's configuration",
      { running: unhardened, command: ['--encryption-provider-config=/mine'] },
      'Q7104',
    ],
  ])('%s', async (_, scenario, code) => expect(await listProblemCodes(scenario)).toEqual([code]))

  it('not if this computer is ahead, or the user keeps their own configuration', async () => {
    expect(
      await listProblemCodes({
        localKeys: withReadKey(initialKeys, generateEncryptionKey()),
        machineKeys: initialKeys,
      }),
    ).toEqual([])
    expect(
      await listProblemCodes({
        cluster: stacked({ security, ...userEncryptionFlag }),
        running: stacked(userEncryptionFlag),
      }),
    ).toEqual([])
  })
})

it("the user's flags win, and the API server gets nothing that contradicts them", () => {
  const userFlags = {
    'audit-log-path': '-',
    'admission-control-config-file': '/mine',
    'anonymous-auth': 'true',
    ...userEncryptionFlag.extraArgs.apiServer,
  }

  const { flags, files, writes } = mergeComponentParts(
    stacked({ security, extraArgs: { apiServer: userFlags } }),
    'apiServer',
    hardened.machines[2],
  )

  expect(flags).toMatchObject({
    ...userFlags,
    'enable-admission-plugins': 'NodeRestriction,DenyServiceExternalIPs',
  })
  expect(flags).not.toHaveProperty('authentication-config')
  expect([files.map(({ name }) => name), writes]).toEqual([['hardened-audit-policy.yaml'], []])
})

it("the user's token issuers keep the rule for anonymous requests, unless their file has one", () => {
  const renderAuthentication = (userConfig) => {
    const files = {
      controlPlane: { files: { apiServer: { 'authentication-config': '/a.yaml' } } },
      localFiles: { '/a.yaml': stringify(userConfig) },
    }
    const part = mergeComponentParts(
      stacked({ security, ...files }),
      'apiServer',
      hardened.machines[2],
    )

    return parse(
      part.files.find(({ name }) => part.flags['authentication-config'].endsWith(`/${name}`))
        .content,
    )
  }

  const jwt = [{ issuer: { url: 'https://login.example.com' } }]
  expect(renderAuthentication({ jwt })).toMatchObject({
    jwt,
    anonymous: { conditions: expect.arrayContaining([{ path: '/readyz' }]) },
  })
  expect(renderAuthentication({ jwt, anonymous: { enabled: true } })).toEqual({
    jwt,
    anonymous: { enabled: true },
  })
})
