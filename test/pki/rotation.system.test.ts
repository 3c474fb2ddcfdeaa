import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { splitPemBlocks } from '../../src/base/pem.js'
import { exportCAs, replaceCAs } from '../../src/pki/cas.js'
import { openPki } from '../../src/pki/pki.js'
import { beginRotation, endRotation, enterPhase, isSuccessor } from '../../src/pki/rotation.js'
import { verifyWithOpenssl } from './support/read.js'
import {
  dir,
  issueCurrentFiles,
  leaves,
  names,
  newKeysForEachTest,
  pkiDir,
  root,
} from './support/rotation-fixture.js'

newKeysForEachTest()

const accepts = (trusted: string | undefined, presented: string | undefined): Promise<boolean> =>
  verifyWithOpenssl(root, trusted, presented)

describe('a rotation', () => {
  it('keeps all components connected in every phase, while machines change one after another', async () => {
    const states = [await issueCurrentFiles()]
    const rotation = await beginRotation(dir, names)
    for (const phase of ['trust', 'issue', 'forget'] as const) {
      expect(await enterPhase(dir, rotation, phase, Date.now())).toBe(true)
      expect(await enterPhase(dir, rotation, phase, Date.now()), 'the second time').toBe(false)
      states.push(await issueCurrentFiles())
    }

    for (const [i, state] of states.entries()) {
      for (const other of [states[i - 1], state, states[i + 1]]) {
        for (const name of names) {
          if (other) {
            expect(
              await accepts(
                state.get(`${pkiDir}/${name}.crt`),
                other.get(`${pkiDir}/${leaves[name]}.crt`),
              ),
              name,
            ).toBe(true)
          }
        }
      }
    }

    const [before, , , after] = states
    for (const name of names) {
      expect(
        await accepts(
          after?.get(`${pkiDir}/${name}.crt`),
          before?.get(`${pkiDir}/${leaves[name]}.crt`),
        ),
        name,
      ).toBe(false)
      expect(splitPemBlocks(after?.get(`${pkiDir}/${name}.crt`) ?? '')).toHaveLength(1)
      expect(splitPemBlocks(after?.get(`${pkiDir}/${name}.key`) ?? '')).toHaveLength(1)
    }

    // Processes in pods may read the CA only at start.
    expect(
      await accepts(before?.get(`${pkiDir}/ca.crt`), after?.get(`${pkiDir}/apiserver.crt`)),
    ).toBe(true)
  })

  it('proves to other operators that the CA is the successor of the one that they know', async () => {
    await openPki(dir)

    const rotate = async (): Promise<Record<string, string>> => {
      const rotation = await beginRotation(dir, names)
      for (const phase of ['trust', 'issue', 'forget'] as const) {
        await enterPhase(dir, rotation, phase, Date.now())
      }
      await endRotation(dir)

      return exportCAs(dir)
    }

    const isAfter = (files: Record<string, string>, previous: Record<string, string>): boolean =>
      isSuccessor(
        files['ca.crt'] ?? '',
        files['ca-cross-signed.pem'] ?? '',
        previous['ca.crt'] ?? '',
      )

    const first = await exportCAs(dir)
    const second = await rotate()
    const third = await rotate()
    expect([
      isAfter(first, first),
      isAfter(second, first),
      isAfter(third, first),
      isAfter(first, third),
    ]).toEqual([true, true, true, false])

    const other = join(root, 'other')
    await openPki(other)
    expect(isAfter(third, await exportCAs(other))).toBe(false)
    // Pods that started before the first of two rotations.
    expect(
      await accepts(first['ca.crt'], (await issueCurrentFiles()).get(`${pkiDir}/apiserver.crt`)),
    ).toBe(true)

    const stale = join(root, 'stale')
    await openPki(stale)
    await replaceCAs(stale, third)
    expect(await exportCAs(stale)).toEqual(third)

    await openPki(stale)
  })
})
