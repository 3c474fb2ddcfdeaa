/**
 * The only tests that may be skipped in continuous integration, by the start of "FILE > TEST".
 * `.ci/run` reaches none of them.
 */
export const expectedSkips = [
  {
    start: 'test/machines/upgrade/earlier-releases.test.ts',
    reason: 'a shallow clone does not have the commit of the release',
  },
]
