import { expect, it } from 'vitest'
import { parseVersionArgument } from '../../src/cli/version-argument.js'
import { describeUnknownVersion } from '../../src/config/rules/version.js'
import { getVersionDetails, isSupported } from '../../src/config/versions.js'
import { chooseVersion } from '../../src/operate/state/version-record.js'

it.each(['v1.31.14', 'v1.34.0', 'v1.35.12', 'v1.36.3', 'v1.37.40'])(
  '%s is supported, with a pinned probe',
  (version) => {
    expect([isSupported(version), parseVersionArgument(version.slice(1))]).toEqual([true, version])
    expect(['2.63.0', '2.66.1']).toContain(getVersionDetails(version).agnhost)
  },
)

it.each([
  ['v1.30.4', 'v1.37.3'],
  ['v1.38.0', 'v1.37.3'],
  ['latest', 'v1.37.3'],
  ['v1.36', 'v1.36.3'],
  ['v1.35', 'v1.35.PATCH, with the number of a patch'],
  ['v1.35.04', 'v1.35.4'],
  ['v1.37.0-rc.1', 'v1.37.0'],
  ['v1.36.8/../..', 'v1.36.8'],
])('%s is refused, with the hint %s', (version, hint) => {
  expect(describeUnknownVersion(version).hint).toBe(hint)
  expect(() => parseVersionArgument(version)).toThrow('Q2009')
})

it('an upgrade goes to any patch of the next minor version, and by default to a pinned one', () => {
  const chooseTarget = (from: string, to?: string) =>
    chooseVersion(from, undefined, { to, back: false }).to

  expect([
    chooseTarget('v1.34.3', 'v1.35.12'),
    chooseTarget('v1.35.12'),
    chooseTarget('v1.37.3', 'v1.37.4'),
  ]).toEqual(['v1.35.12', 'v1.36.3', 'v1.37.4'])
  expect(() => chooseTarget('v1.34.3', 'v1.36.3')).toThrow('Q4150')

  const errorSuggesting = (next: string) =>
    expect.objectContaining({
      problem: expect.objectContaining({ data: expect.objectContaining({ next }) }),
    })

  expect(() => chooseTarget('v1.34.3')).toThrow(errorSuggesting('v1.35'))
  expect(() => chooseTarget('v1.37.3')).toThrow(errorSuggesting('v1.37'))
})
