import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { instructions, listPinnedModules } from '../../scripts/log-word-modules.mjs'
import { knownVersions } from '../../src/config/versions.js'

it('the words of the log filter are from the pinned versions of the components', () => {
  const text = readFileSync(new URL('../../src/log-filter/words.ts', import.meta.url), 'utf8')
  const recorded = text.match(/(?<=^\/\/ +)\S+@v\S+$/gm) ?? []
  const advice = `src/log-filter/words.ts is out of date. ${instructions}\n`

  expect(recorded, advice).toEqual(listPinnedModules())
  for (const version of knownVersions) {
    expect(recorded, advice).toContain(`k8s.io/kubernetes@${version}`)
  }
})
