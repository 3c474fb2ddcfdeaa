import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'

// nft 1.0.6 in the image of kube-proxy crashes on a set or map that nft 1.1.3 (Debian 13) wrote
// with `type`.
it('declares every named nftables set on machines with typeof', () => {
  const declarations = readdirSync(resolve(import.meta.dirname, '../../../guest'), {
    recursive: true,
    withFileTypes: true,
  })
    .filter((entry) => entry.isFile())
    .flatMap((entry) => [
      ...readFileSync(join(entry.parentPath, entry.name), 'utf8').matchAll(
        /\b(?:set|map) [\w ]+\{[^}]*?\b(type|typeof) /g,
      ),
    ])

  expect(new Set(declarations.map(([, keyword]) => keyword))).toEqual(new Set(['typeof']))
})
