import { describe, expect, it } from 'vitest'
import { withKubernetesVersion } from '../../src/config/edit-version.js'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'

const text = renderInitialClusterFile({
  name: 'demo',
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
})

describe('the version in a cluster file', () => {
  it('is changed without other changes to the file', () => {
    const edited = withKubernetesVersion(text, 'v1.37.4')
    expect(edited).toBe(text.replace('v1.36.3', 'v1.37.4'))
    expect(loadCluster(edited, 'cluster.yaml').cluster?.kubernetesVersion).toBe('v1.37.4')
  })

  it.each([
    [
      'with quotes and a comment',
      'spec:\n  kubernetesVersion: "v1.36.3" # keep\n  x: 1\n',
      'spec:\n  kubernetesVersion: v1.37.4 # keep\n  x: 1\n',
    ],
    [
      'that is missing',
      '# mine\nspec:\n    # first\n    x: 1\n',
      '# mine\nspec:\n    # first\n    kubernetesVersion: v1.37.4\n    x: 1\n',
    ],
    [
      'that is missing on one line',
      'spec: { x: 1 }\n',
      'spec: { kubernetesVersion: v1.37.4, x: 1 }\n',
    ],
  ])('%s', (_, before, after) => {
    expect(withKubernetesVersion(before, 'v1.37.4')).toBe(after)
  })
})
