import { describe, expect, it } from 'vitest'
import { compareVersions } from '../../src/base/version.js'
import { findVersionChangeProblem, nextVersion } from '../../src/config/version-change.js'
import { problemCodes } from '../../src/model/problem-codes.js'

describe('a change of the Kubernetes version', () => {
  it.each([
    ['v1.36.3', 'v1.37.3', false, undefined],
    ['v1.36.3', 'v1.36.10', false, undefined],
    ['v1.37.3', 'v1.37.3', false, undefined],
    ['v1.36.3', 'v1.38.0', false, 'upgrade-skips-version'],
    ['v1.37.3', 'v1.36.3', false, 'upgrade-to-older-version'],
    ['v1.37.3', 'v1.36.3', true, undefined],
    ['v1.38.0', 'v1.36.3', true, 'upgrade-skips-version'],
    ['v1.36.3', 'v1.37.3', true, 'upgrade-back-to-newer-version'],
  ] as const)('from %s to %s, back: %s', (from, to, back, name) => {
    expect(findVersionChangeProblem(from, to, back)?.code).toBe(name && problemCodes[name])
  })

  it('uses the newest possible version', () => {
    const knownVersions = ['v1.36.3', 'v1.36.10', 'v1.37.3', 'v1.38.0']
    expect(
      ['v1.35.9', 'v1.36.3', 'v1.37.3', 'v1.38.0'].map((from) => nextVersion(from, knownVersions)),
    ).toEqual(['v1.36.10', 'v1.37.3', 'v1.38.0', undefined])
    expect(compareVersions('v1.36.10', 'v1.36.9')).toBeGreaterThan(0)
  })
})
