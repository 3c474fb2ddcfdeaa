import { readFileSync, rmSync } from 'node:fs'
import { beforeAll, expect } from 'vitest'
import { parse } from 'yaml'
import { packageFile } from '../../../src/package.js'
import { imageArchives } from '../images.js'
import { clusters } from '../lab/clusters.js'

export const readExampleSpec = (name: string) =>
  parse(readFileSync(packageFile(`examples/${name}.yaml`), 'utf8')).spec

/**
 * Builds a lab with the application of the tutorial. Returns a function that drills it, and expects
 * every fault and the application to pass.
 */
export const setUpDrillLab = (name: string, spec) => {
  const lab = clusters(name)
  const file = lab.file(name, spec)
  beforeAll(async () => {
    await lab.ok([
      'image',
      'load',
      '--file',
      file,
      (await imageArchives()).nginx,
      '--name',
      'nginx:stable',
    ])

    await lab.ok(['up', file])
    await lab.kubectl(file, 'apply', '-f', packageFile('examples/application/web.yaml'))
    await lab.kubectl(file, 'rollout', 'status', 'deployment/web', '--timeout=180s')
  })

  return async (...faultIds: string[]) => {
    // Outside the lab's state directory, so that the records of a failed drill outlast the test.
    const runDirectory = packageFile(`.quorate/failed-drills/${name}-${Date.now()}`)
    const args = [
      'drill',
      file,
      ...(faultIds.length > 0 ? ['--only', faultIds.join()] : []),
      '--probe',
      'http://web.default.svc/',
      '--out',
      runDirectory,
      '-o',
      'json',
    ]

    const { exit, out, err } = await lab.run(args, { limitMs: 6_000_000 })
    console.log(err)
    expect(exit, `${err}\nThe records are in ${runDirectory}`).toBe(0)
    rmSync(runDirectory, { recursive: true })

    const report = JSON.parse(out)
    expect(report.faults.map(({ id }) => id)).toEqual(expect.arrayContaining(faultIds))

    return report
  }
}

/** Faults in which the virtual IP must leave a holder that is cut off, or must stay. */
export const reachabilityFaults = ['holder-deaf', 'holder-without-servers', 'apiservers-cut']
