import { expect, it } from 'vitest'
import { findDebianMirror, renderSourcesList } from '../../src/bundle/debian-mirror.js'

const vendor = 'https://vendor.example/ bookworm Vendor\n'

it("finds this computer's mirror by its label, or before the first update by its suites", () => {
  expect(findDebianMirror(`${vendor}http://m.example/d/ trixie Debian\n`)).toEqual({
    url: 'http://m.example/d',
    hasUpdates: false,
  })

  const lines = ['d/ trixie', 'd/ trixie-updates', 's/ trixie-security'].map(
    (line) => `http://m.example/${line} $(LABEL)\n`,
  )
  expect(
    renderSourcesList(findDebianMirror(vendor + lines.join('')), 'bookworm').split('\n'),
  ).toEqual([
    'deb http://m.example/d bookworm main',
    'deb http://m.example/d bookworm-updates main',
    'deb http://m.example/s bookworm-security main',
    '',
  ])
})

it('ignores vendor and Ubuntu mirrors', () => {
  expect(
    findDebianMirror(`${vendor}http://u.example/ubuntu/ noble-updates Ubuntu\n`),
  ).toBeUndefined()
})
