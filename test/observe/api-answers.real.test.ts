import { describeApiAnswers } from './api-answers.js'

// With the curl of this computer. test/real/suites.test.ts uses Debian's oldest and newest.
describeApiAnswers(() => '')
