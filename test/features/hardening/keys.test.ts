import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { afterAll, describe, expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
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
import { encryptsSecrets } from '../../../src/features/hardening/model.js'
import { fakeFleet } from '../../../src/machine/fake.js'
import { mergeComponentParts } from '../../../src/render/control-plane-parts.js'
import { stacked } from '../../render/clusters.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-keys-'))
afterAll(() => rmSync(root, { recursive: true }))

const security = { profile: 'hardened' }
const [open, hardened] = [stacked(), stacked({ security })]

const ownFlag = {
  extraArgs: { apiServer: { 'encryption-provider-config': '/etc/kubernetes/pki/mine.yaml' } },
}

const newState = ({ served = true } = {}) => {
  const pki = mkdtempSync(join(root, 'state-'))
  if (served) writeFileSync(join(pki, 'served'), '')
  return { pki, served: join(pki, 'served') }
}

const roundsFor = ({ cluster, state }) => withEncryptionRounds([{ cluster, aim: '' }], state)

/** Makes the edits of a round, and returns its cluster. */
const enter = async ({ cluster, keyEdits }, { pki }) => {
  for (const edit of keyEdits) await edit(pki)
  return cluster
}

/** What an API server that starts now can read. It writes the first. */
const providersFor = async (cluster, { pki }): Promise<string[]> =>
  encryptsSecrets(cluster)
    ? parse(renderEncryptionConfig(await readEncryption(pki))).resources[0].providers.map(
        ({ secretbox }) => secretbox?.keys[0].secret ?? 'plain',
      )
    : ['plain']

it('every API server can read every Secret, wherever commands are killed', async () => {
  const command = fc.record({
    does: fc.constantFrom('on', 'off', 'rotate', 'save', 'restore'),
    killedAfter: fc.nat(14),
  })

  const property = fc.asyncProperty(
    fc.array(command, { maxLength: 6, size: 'max' }),
    fc.boolean(),
    async (commands, endsHardened) => {
      const state = newState()
      const servers = [['plain'], ['plain'], ['plain']]
      let [stored, cluster, left] = [new Set(['plain']), open, 0]
      let backup = { stored: ['plain'], texts: {} }
      const killed = new Error('killed')

      const step = (): void => {
        for (const [writes] of servers) stored.add(writes)
        for (const providers of servers) {
          expect(providers).toEqual(expect.arrayContaining([...stored]))
        }
        if (left-- === 0) throw killed
      }

      const restart = async (applied): Promise<void> => {
        for (const i of servers.keys()) {
          step()
          servers[i] = await providersFor(applied, state)
        }

        step()
      }

      const rewrite = async (): Promise<void> => {
        stored = new Set()
        step()
      }

      const run = async (does: string): Promise<void> => {
        if (does === 'on' || does === 'off') cluster = does === 'on' ? hardened : open
        const [target, keys] = [{ cluster, state }, await readEncryption(state.pki)]
        if (does === 'save') {
          backup = {
            stored: [...stored],
            texts: { [encryptionKeysFileName]: serializeSharedKeys(keys) },
          }
          return
        }

        if (does === 'rotate' && keys && cluster === hardened && !keys.next) {
          await saveEncryption(state.pki, withReadKey(keys, generateEncryptionKey()))
        }
        if (does === 'restore') {
          await importBackupEncryptionKeys(
            { target, baseline: { files: [], owners: new Map() } },
            backup,
            state.pki,
          )
        }

        const [begun, ...later] = await roundsFor(target)
        const first = await enter(begun, state)
        if (does === 'restore') {
          step()
          stored = new Set(backup.stored)
          servers.fill(await providersFor(first, state))
        }

        await restart(first)
        for (const round of later) {
          if (round.preparations.length > 0) await rewrite()
          await restart(await enter(round, state))
        }
      }

      for (const { does, killedAfter } of commands) {
        left = killedAfter
        await run(does).catch((error) => {
          if (error !== killed) throw error
        })
      }

      left = -1
      await run(endsHardened ? 'on' : 'off')
      expect(servers[0]).toEqual(endsHardened ? [expect.stringMatching(/=$/), 'plain'] : ['plain'])
      expect([...stored]).toEqual([servers[0][0]])
    },
  )

  await fc.assert(property, { numRuns: 40, seed: 1 })
})

it('a new cluster encrypts from its first start', async () => {
  const target = { cluster: hardened, state: newState({ served: false }) }
  const [first, ...later] = await roundsFor(target)
  await enter(first, target.state)
  expect(await providersFor(hardened, target.state)).toEqual([expect.stringMatching(/=$/), 'plain'])
  expect(later).toEqual([])
})

it('a switch that failed in its first phase is undone without applying the profile again', async () => {
  const state = newState()
  await enter((await roundsFor({ cluster: hardened, state }))[0], state)
  expect((await roundsFor({ cluster: open, state })).map(({ cluster }) => cluster)).toEqual([open])
})

it('all rounds are known before the first key is stored', async () => {
  const state = newState()
  const rounds = await roundsFor({ cluster: hardened, state })
  expect(
    rounds.map(({ preparations = [] }) =>
      preparations.flatMap((prepare) => Object.keys(prepare().work)),
    ),
  ).toEqual([[], [], ['secrets/rewrite']])
  expect(await readEncryption(state.pki)).toBeUndefined()
})

describe('a change is refused', () => {
  const first = startWithKey(generateEncryptionKey())

  const codesOf = async ({
    cluster = hardened,
    running = hardened,
    own = undefined,
    theirs = undefined,
    command = [],
  }) => {
    const [state, fleet] = [newState(), fakeFleet(cluster.machines)]
    if (own) await saveEncryption(state.pki, own)

    const manifest = {
      path: '/etc/kubernetes/manifests/kube-apiserver.yaml',
      content: stringify({ spec: { containers: [{ command }] } }),
    }
    await fleet
      .machine('cp-2')
      .write([
        manifest,
        ...(theirs ? [{ path: sharedKeysPath, content: serializeSharedKeys(theirs) }] : []),
      ])

    const owners = new Map(cluster.machines.map(({ name }) => [name, { authority: 'a' }]))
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
      { own: first, theirs: withReadKey(first, generateEncryptionKey()) },
      'Q7101',
    ],
    [
      'with other keys of the same age',
      { own: first, theirs: startWithKey(generateEncryptionKey()) },
      'Q7101',
    ],
    ['without the keys, also to remove the profile', { cluster: open, theirs: first }, 'Q7101'],
    ['if nobody has the keys', {}, 'Q7102'],
    [
      "if the user's configuration would replace the keys",
      { cluster: stacked({ security, ...ownFlag }), own: first },
      'Q7103',
    ],
    [
      "if the keys would replace the user's configuration",
      { running: open, command: ['--encryption-provider-config=/mine'] },
      'Q7104',
    ],
  ])('%s', async (_, given, code) => expect(await codesOf(given)).toEqual([code]))

  it('not if this computer is ahead, or the user keeps the own configuration', async () => {
    expect(
      await codesOf({ own: withReadKey(first, generateEncryptionKey()), theirs: first }),
    ).toEqual([])
    expect(
      await codesOf({ cluster: stacked({ security, ...ownFlag }), running: stacked(ownFlag) }),
    ).toEqual([])
  })
})

it("the user's flags win, and the API server gets nothing that contradicts them", () => {
  const own = {
    'audit-log-path': '-',
    'admission-control-config-file': '/mine',
    'anonymous-auth': 'true',
    ...ownFlag.extraArgs.apiServer,
  }

  const { flags, files, writes } = mergeComponentParts(
    stacked({ security, extraArgs: { apiServer: own } }),
    'apiServer',
    hardened.machines[2],
  )

  expect(flags).toMatchObject({
    ...own,
    'enable-admission-plugins': 'NodeRestriction,DenyServiceExternalIPs',
  })
  expect(flags).not.toHaveProperty('authentication-config')
  expect([files.map(({ name }) => name), writes]).toEqual([['hardened-audit-policy.yaml'], []])
})

it("the user's issuers of tokens keep the rule for anonymous requests, unless their file has one", () => {
  const configFor = (own) => {
    const files = {
      controlPlane: { files: { apiServer: { 'authentication-config': '/a.yaml' } } },
      localFiles: { '/a.yaml': stringify(own) },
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
  expect(configFor({ jwt })).toMatchObject({
    jwt,
    anonymous: { conditions: expect.arrayContaining([{ path: '/readyz' }]) },
  })
  expect(configFor({ jwt, anonymous: { enabled: true } })).toEqual({
    jwt,
    anonymous: { enabled: true },
  })
})
