// Prints the plan for a cluster file and the results of all checks:
//   node examples/library.mjs cluster.yaml
import { check, load, ProblemError, plan } from 'quorate'

const [file = 'cluster.yaml'] = process.argv.slice(2)

try {
  const { cluster, warnings } = await load(file)
  for (const warning of warnings) {
    console.log(`warning ${warning.code} ${JSON.stringify(warning.data)}`)
  }

  const { steps } = await plan(file)
  const open = steps.filter((step) => step.state !== 'done')
  console.log(
    `${cluster.name}: ${cluster.machines.length} machines, ${open.length} of ${steps.length} steps to do`,
  )

  if (open.length === 0) {
    const checks = await check(file)
    for (const check of checks.filter((candidate) => candidate.verdict !== 'True')) {
      console.log(`${check.verdict}  ${check.claim}: ${check.evidence}`)
    }
    console.log(
      `${checks.filter((check) => check.verdict === 'True').length} of ${checks.length} checks pass`,
    )
  }
} catch (error) {
  for (const cause of error instanceof AggregateError ? error.errors : [error]) {
    console.error(
      cause instanceof ProblemError
        ? `${cause.problem.code} ${JSON.stringify(cause.problem.data)}`
        : cause,
    )
  }

  process.exitCode = 1
}
