import { expect, it } from 'vitest'
import { listRequiredChecks } from '../../../src/check/registry.js'
import { listChecksExceptVersions } from '../../../src/operate/change/check-steps.js'
import { stacked } from '../../render/support/clusters.js'

it('a reboot does not fail because the file already contains another version', () => {
  const checks = listRequiredChecks(stacked())
  const versionCheckIds = checks
    .filter(({ description }) => description.includes('version in the file'))
    .map(({ id }) => id)

  expect(versionCheckIds).toEqual(['control-plane/versions', 'nodes/versions'])
  expect(listChecksExceptVersions(stacked())).toEqual(
    checks.flatMap(({ id }) => (versionCheckIds.includes(id) ? [] : [id])),
  )
})
