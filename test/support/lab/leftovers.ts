import { expect } from 'vitest'
import { runProcess } from '../../../src/machine/process.js'

/** What is left of w-1 under a previous name. */
export const staleNode = {
  apiVersion: 'v1',
  kind: 'Node',
  metadata: { name: 'w-old', labels: { 'kubernetes.io/os': 'linux' } },
  status: {
    addresses: [{ type: 'InternalIP', address: '10.99.0.31' }],
    capacity: { cpu: '2', memory: '4Gi', pods: '110' },
    conditions: [{ type: 'Ready', status: 'Unknown', lastHeartbeatTime: '2025-01-01T00:00:00Z' }],
  },
}

/** Runs the commands of the hints in `output`, with the arguments that a shell would pass. */
export const followHints = async (
  output: string,
  run: (args: string[]) => Promise<unknown>,
): Promise<void> => {
  const hints = new Set(output.match(/(?<=(?:next|then): quorate ).*/g))
  expect(hints.size, output).toBeGreaterThan(0)

  for (const hint of hints) {
    const { stdout } = await runProcess(['sh', '-c', `printf '%s\\0' ${hint}`])
    await run(stdout.split('\0').slice(0, -1))
  }
}
