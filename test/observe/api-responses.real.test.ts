import { describeApiResponses } from './support/api-responses.js'

// With the curl of this computer. test/extended/debian-releases.test.ts uses Debian's oldest and newest.
describeApiResponses(() => '')
