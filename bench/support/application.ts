import type { FaultReport } from '../../src/drill/report/drill-report.js'
import { packageFile } from '../../src/package.js'
import { imageArchives } from '../../test/support/images.js'
import { measure } from './command.js'

/** Starts the application of the tutorial. Returns the flags with which a drill probes it. */
export const deployExampleApplication = async (file: string): Promise<string[]> => {
  const kubectl = (...args: string[]): Promise<unknown> =>
    measure(['kubectl', '--file', file, '--', ...args])

  const { nginx } = await imageArchives()
  await measure(['image', 'load', '--file', file, nginx, '--name', 'nginx:stable'])
  await kubectl('apply', '-f', packageFile('examples/application/web.yaml'))
  await kubectl('rollout', 'status', 'deployment/web', '--timeout=180s')

  return ['--probe', 'http://web.default.svc/']
}

/** Seconds from the first to the last failed request of the application. */
export const getApplicationOutageSeconds = (fault: FaultReport): number => {
  const { applications = [], effectProof } = fault
  const spans = applications.flatMap(({ measured }) => measured.map(({ spanMs }) => spanMs))

  return effectProof.proven && spans.length > 0 ? Math.max(...spans) / 1000 : Number.NaN
}
