import { readFile } from 'node:fs/promises'
import { cpus, release, totalmem } from 'node:os'
import { fallBackTo } from '../base/trace.js'
import type { ComputerFacts } from './report/drill-report.js'

export const readComputerFacts = async (isLab: boolean): Promise<ComputerFacts> => {
  const osRelease = await readFile('/etc/os-release', 'utf8').catch(fallBackTo(''))
  return {
    lab: isLab,
    cpus: cpus().length,
    cpuModel: cpus()[0]?.model.trim() ?? 'unknown',
    memoryBytes: totalmem(),
    kernel: release(),
    os: /^PRETTY_NAME="?([^"\n]*)/m.exec(osRelease)?.[1] ?? 'unknown',
    node: process.version,
  }
}
