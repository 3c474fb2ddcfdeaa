import { expect, it } from 'vitest'
import { compareVersions } from '../../src/base/version.js'

it.each([
  ['3.5.9', '3.5.24', -1],
  ['v1.36.10', 'v1.36.9', 1],
  ['3.10.0', 'v3.5.24', 1],
  ['v3.6.0-rc.1', '3.6.0', 0],
  ['v1.33.4-eks-1a2b3c', 'v1.33.4+k3s1', 0],
  ['5.15.0-130-generic', '5.16', -1],
  ['6.12.48+deb13-amd64', '6.4', 1],
  ['5.15.167.4-microsoft-standard-WSL2', '5.13', 1],
  ['', '0.1', -1],
])('compares %s with %s by their numbers', (a, b, expected) => {
  expect(compareVersions(a, b)).toBe(expected)
})
