import { readFileSync } from 'node:fs'
import { monotonicMs, pause } from '../src/base/clock.js'
import { ensureBundle } from '../src/bundle/ensure.js'
import { defaults } from '../src/config/defaults.js'
import { startLocalService } from '../test/features/fast-failover/support/local-service.js'
import { report } from './support/figures.js'

// What the fast failover service costs one control plane while 100 nodes respond, with the timing
// profile `fast`. The nodes are addresses on loopback, so the figure includes their kernels' work.
const nodes = Array.from({ length: 100 }, (_, i) => `node-${i + 1}`)

/** Covers two of the service's tests of the API. */
const durationMs = 62_000

/** Of the process and its finished children: fields 14 to 17 of proc_pid_stat(5), in ticks of 10 ms. */
const readCpuMs = (pid: number | undefined): number => {
  const [, afterName = ''] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')
  const ticks = afterName.split(' ').slice(11, 15)
  return ticks.reduce((sum, value) => sum + 10 * Number(value), 0)
}

const readPeakMebibytes = (pid: number | undefined): number =>
  Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024

const { binaries } = await ensureBundle({
  kubernetesVersion: defaults.kubernetesVersion,
  source: 'auto',
  emit: () => {},
})
const service = await startLocalService(binaries, nodes)

try {
  const { pid } = service.process
  const [startMs, startCpuMs] = [monotonicMs(), readCpuMs(pid)]
  await pause(durationMs)
  const share = (readCpuMs(pid) - startCpuMs) / (monotonicMs() - startMs)

  report('Cost of fast failover', [
    { name: 'CPU time, with kubectl', unit: '% of a core', values: [100 * share] },
    { name: 'Memory, without kubectl', unit: 'MiB', values: [readPeakMebibytes(pid)] },
  ])
} finally {
  await service.stop()
}
