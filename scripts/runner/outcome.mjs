// An outcome has the number of tests that `passed`, a text for each of its `failures` and `skips`,
// and the `repeats`: files that ran twice.
import { relative } from 'node:path'

export const outcome = (parts = {}) => ({
  passed: 0,
  failures: [],
  skips: [],
  repeats: [],
  ...parts,
})

export const sum = (outcomes) => ({
  passed: outcomes.reduce((total, result) => total + result.passed, 0),
  failures: outcomes.flatMap((outcome) => outcome.failures),
  skips: outcomes.flatMap((outcome) => outcome.skips),
  repeats: outcomes.flatMap((outcome) => outcome.repeats),
})

const parseFileResult = (file, { status, message, assertionResults: tests }) => {
  const failedTests = tests.filter((test) => test.status === 'failed')
  const failures = failedTests.map(
    (test) => `${file} > ${test.fullName}\n${test.failureMessages.join('\n')}`,
  )

  // The file could not be loaded, or one of its hooks failed.
  if (status === 'failed' && failedTests.length === 0) {
    failures.push(`${file}\n${message || 'a hook failed: see the output above'}`)
  }

  const skips = tests
    .filter((test) => !['passed', 'failed'].includes(test.status))
    .map((test) => `${file} > ${test.fullName}`)

  return outcome({
    passed: tests.filter((test) => test.status === 'passed').length,
    failures,
    skips,
  })
}

/**
 * Reads the JSON report of vitest, if it wrote one. A file without a result has failed, and so has
 * a run that ended with a `failure`.
 */
export const outcomeOfReport = (files, report, failure) => {
  if (!report) {
    return outcome({
      failures: [
        `${files.length === 1 ? files[0] : `${files.length} files`}: ${failure ?? 'no report'}`,
      ],
    })
  }

  const results = new Map(report.testResults.map((result) => [relative('.', result.name), result]))
  const total = sum(
    files.map((file) =>
      results.has(file)
        ? parseFileResult(file, results.get(file))
        : outcome({ failures: [`${file}: did not run`] }),
    ),
  )

  if (failure && total.failures.length === 0) {
    total.failures.push(`vitest ${failure}, although no test failed: see its output`)
  }
  return total
}
