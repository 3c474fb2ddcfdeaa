import { spawnSync } from 'node:child_process'
import { mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import { clone, env, newCloneForEachTest } from './support/small-clone.js'

newCloneForEachTest()

describe('./quorate on a fresh clone', () => {
  describe.skipIf(process.getuid?.() !== 0)('of a non-root user', () => {
    const nobody = 65_534

    const prepare = (uid?: number) =>
      spawnSync(join(clone, 'scripts/prepare'), ['packages'], {
        encoding: 'utf8',
        env: env(),
        ...(uid ? { uid, gid: uid } : {}),
      })

    beforeEach(() => {
      spawnSync('chown', ['-R', `${nobody}:${nobody}`, clone])
    })

    it('belongs to its owner after a run with sudo', () => {
      mkdirSync(join(clone, '.quorate'))
      const rootRun = prepare()

      expect(rootRun.status, rootRun.stderr).toBe(0)
      for (const path of ['.quorate', '.quorate/prepare.lock', 'node_modules']) {
        expect(statSync(join(clone, path)).uid).toBe(nobody)
      }
      expect(prepare(nobody).status).toBe(0)
    })

    it('names the command that fixes files owned by root', () => {
      mkdirSync(join(clone, '.quorate'))
      const result = prepare(nobody)

      expect(result.status).toBe(1)
      expect(result.stderr).toBe(
        `quorate: .quorate belongs to root: run sudo chown -R nobody '${clone}'\n`,
      )
    })
  })
})
