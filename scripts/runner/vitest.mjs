import { existsSync, readFileSync, rmSync } from 'node:fs'
import { resolve } from 'node:path'
import { outcomeOfReport } from './outcome.mjs'
import { runProgram } from './process.mjs'
import { isSlow } from './projects.mjs'

export const reports = '.quorate/test'
export const s3Directory = resolve('.quorate/s3-server')
export const s3Server = process.env.QUORATE_S3_SERVER ?? `${s3Directory}/versitygw`

/** Environment variables that tell the tests of a project where the real binaries are. */
const getBinaryVariables = async (project) => {
  if (['unit', 'timed', 'system', 'system-timed', 'package'].includes(project)) return {}

  const [{ findBundle }, { defaults }] = await Promise.all([
    import('../../dist/bundle/ready.js'),
    import('../../dist/config/defaults.js'),
  ])
  const bundle = await findBundle({ kubernetesVersion: defaults.kubernetesVersion })

  return {
    ...(bundle && {
      QUORATE_ETCD_BINARY: bundle.binaries.etcd,
      QUORATE_APISERVER_BINARY: bundle.binaries['kube-apiserver'],
    }),
    ...(project === 'extended' && { QUORATE_S3_SERVER: s3Server }),
  }
}

/** Runs files of one project once, and returns their outcome. */
export const runFiles = async (project, files, limitMs) => {
  const path = `${reports}/${files.length === 1 ? files[0].replaceAll('/', '-') : project}.json`
  rmSync(path, { force: true })

  // Slow files log what they have measured. Of the others, only the failures are of interest.
  const display = files.some(isSlow) ? 'default' : 'minimal'
  const reporters = [`--reporter=${display}`, '--reporter=json', `--outputFile.json=${path}`]
  const command = ['node_modules/.bin/vitest', 'run', '--project', project, ...reporters, ...files]
  const { failure, isLate } = await runProgram(command, {
    limitMs,
    env: await getBinaryVariables(project),
  })
  const report = !isLate && existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : undefined

  return { ...outcomeOfReport(files, report, failure), isLate }
}
