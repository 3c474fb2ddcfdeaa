import { describeApiResponses } from './api-responses.js'

// With the curl of this computer. test/real/suites.test.ts uses Debian's oldest and newest.
describeApiResponses(() => '')
