import { expect, it } from 'vitest'
import { parseBundleParts } from '../../src/cli/bundle-parts.js'
import { parseVersionArgument } from '../../src/cli/version-argument.js'
import { defaultCluster } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'
import { describeUnknownVersion } from '../../src/config/rules/version.js'
import { toYaml } from '../../src/config/to-yaml.js'
import { getVersionDetails, isSupported, knownVersions } from '../../src/config/versions.js'
import { chooseVersion } from '../../src/operate/state/version-record.js'

const [previous, newest] = knownVersions.slice(-2)

it.each(['v1.31.14', 'v1.34.0', 'v1.35.12', 'v1.36.3', 'v1.37.40', 'v1.38.0'])(
  '%s is supported, with a pinned probe',
  (version) => {
    expect([isSupported(version), parseVersionArgument(version.slice(1))]).toEqual([true, version])
    expect(['2.63.0', '2.66.1']).toContain(getVersionDetails(version).agnhost)
  },
)

it.each([
  ['v1.30.4', newest],
  ['v1.39.0', newest],
  ['latest', newest],
  ['v1.36', previous],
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
  ]).toEqual(['v1.35.12', previous, 'v1.37.4'])
  expect(() => chooseTarget('v1.34.3', 'v1.36.3')).toThrow('Q4150')

  const errorSuggesting = (next: string) =>
    expect.objectContaining({
      problem: expect.objectContaining({ data: expect.objectContaining({ next }) }),
    })

  expect(() => chooseTarget('v1.34.3')).toThrow(errorSuggesting('v1.35'))
  expect(() => chooseTarget(newest)).toThrow(errorSuggesting('v1.38'))
  expect(chooseTarget(newest, 'v1.38.0')).toBe('v1.38.0')
})

it.each([
  ['containerd: 2.5.0', 'be a patch of 2.4'],
  ['etcd: 3.7.9', 'be a patch of 3.6, the minor version in spec.etcd.version'],
])('componentVersions with %s is refused', (field, limit) => {
  const text = toYaml(defaultCluster()).replace('spec:\n', `$&  componentVersions: { ${field} }\n`)
  expect(loadCluster(text, 'x.yaml').problems).toMatchObject([{ code: 'Q1007', data: { limit } }])
})

it('bundle build --with takes parts and versions, and refuses anything else', () => {
  expect(parseBundleParts(['etcd=3.7.9', 'etcd-3.7', 'runc=1.5.9'])).toEqual({
    optional: ['etcd-3.7'],
    componentVersions: { etcd: '3.7.9', runc: '1.5.9' },
  })

  for (const value of ['etcd=3.7.9', 'runc=1.5', 'runc=1.5.01', 'kubelet=1.37.1', 'metalb']) {
    expect(() => parseBundleParts([value])).toThrow(`--with cannot be ${value}`)
  }
})
