import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto'
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { splitPemBlocks } from '../../src/base/pem.js'
import { exportCAs } from '../../src/pki/cas.js'
import { openPki } from '../../src/pki/pki.js'
import { renewCAs } from '../../src/pki/renew-cas.js'
import {
  beginRotation,
  endRotation,
  enterPhase,
  type RotationPhase,
  readUnfinishedRotation,
} from '../../src/pki/rotation.js'
import {
  dir,
  issueCurrentFiles,
  names,
  newKeysForEachTest,
  pkiDir,
  root,
} from './support/rotation-fixture.js'

newKeysForEachTest()

const day = 86_400_000

describe('a rotation', () => {
  it('continues with CAs whose certificates were issued again', async () => {
    await openPki(dir)
    const rotation = await beginRotation(dir, names)
    await enterPhase(dir, rotation, 'trust', Date.now())
    await renewCAs(dir, 4000 * day, Date.now())

    const resumedRotation = (await readUnfinishedRotation(dir)) ?? {}
    expect(await enterPhase(dir, resumedRotation, 'trust', Date.now()), 'has been reached').toBe(
      false,
    )

    const successor = splitPemBlocks((await exportCAs(dir))['ca.crt'] ?? '')[1]
    for (const phase of ['issue', 'forget'] as const) {
      expect(await enterPhase(dir, resumedRotation, phase, Date.now())).toBe(true)
    }
    expect((await exportCAs(dir))['ca.crt']).toBe(successor)
  })

  it('gives components that sign the key of the first certificate', async () => {
    await openPki(dir)
    const rotation = await beginRotation(dir, names)
    for (const phase of ['trust', 'issue'] as const) {
      await enterPhase(dir, rotation, phase, Date.now())
      const files = await issueCurrentFiles()
      for (const name of names) {
        const [cert = ''] = splitPemBlocks(files.get(`${pkiDir}/${name}.crt`) ?? '')
        const [key = ''] = splitPemBlocks(files.get(`${pkiDir}/${name}.key`) ?? '')
        expect(new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))).toBe(true)
      }

      const signing = files.get(`${pkiDir}/signing-ca.crt`) ?? ''
      expect(splitPemBlocks(signing)).toEqual([
        splitPemBlocks(files.get(`${pkiDir}/ca.crt`) ?? '')[0],
      ])
    }
  })

  it('restarts components only when they would not notice a change', async () => {
    const patches = async (): Promise<(string | undefined)[]> => {
      const files = await issueCurrentFiles()
      return ['etcd', 'kube-apiserver', 'kube-controller-manager'].map((component) =>
        files.get(`/etc/kubernetes/patches/${component}-files+strategic.yaml`),
      )
    }

    let last = await patches()
    const rotation = await beginRotation(dir, ['etcd/ca'])
    const changed: boolean[][] = []

    for (const phase of ['trust', 'issue', 'forget'] as const) {
      await enterPhase(dir, rotation, phase, Date.now())
      const next = await patches()
      changed.push(next.map((patch, i) => patch !== last[i]))
      last = next
    }

    expect(changed).toEqual([
      [true, true, false],
      [false, false, false],
      [true, true, false],
    ])
  })

  it('continues after a kill between two files', async () => {
    await openPki(dir)
    const rotation = await beginRotation(dir, ['ca'])
    const order: RotationPhase[] = ['trust', 'issue', 'forget']

    for (const phase of order) {
      const before = join(root, `before-${phase}`)
      await cp(dir, before, { recursive: true })
      await enterPhase(dir, rotation, phase, Date.now())

      // The key file is written first, and cleaned up last.
      if (phase === 'trust') {
        await cp(join(before, 'authorities/ca.crt'), join(dir, 'authorities/ca.crt'))
      }
      if (phase === 'forget') {
        await cp(join(before, 'authorities/ca.key'), join(dir, 'authorities/ca.key'))
      }
      await issueCurrentFiles()
      await enterPhase(dir, (await readUnfinishedRotation(dir)) ?? {}, phase, Date.now())
      await issueCurrentFiles()
    }

    await endRotation(dir)
    expect(await readUnfinishedRotation(dir)).toBeUndefined()
    expect(splitPemBlocks((await exportCAs(dir))['ca.key'] ?? '')).toHaveLength(1)
  })
})

it('replaces the key for service accounts, and accepts both until the last phase', async () => {
  await openPki(dir)
  const rotation = await beginRotation(dir, ['sa'])
  const keys: string[][] = [
    splitPemBlocks((await issueCurrentFiles()).get(`${pkiDir}/sa.pub`) ?? ''),
  ]

  for (const phase of ['trust', 'issue', 'forget'] as const) {
    expect(await enterPhase(dir, rotation, phase, Date.now())).toBe(true)

    const files = await issueCurrentFiles()
    const accepted = splitPemBlocks(files.get(`${pkiDir}/sa.pub`) ?? '')
    const [signing = ''] = splitPemBlocks(files.get(`${pkiDir}/sa.key`) ?? '')
    expect(createPublicKey(signing).equals(createPublicKey(accepted[0] ?? ''))).toBe(true)

    keys.push(accepted)
  }

  const [before = [], , , after = []] = keys
  expect(keys).toEqual([before, [...before, ...after], [...after, ...before], after])
  expect(after).not.toEqual(before)
})
