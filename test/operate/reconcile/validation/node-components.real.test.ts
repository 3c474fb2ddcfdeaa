import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { formatConfigPath } from '../../../../src/config/finding.js'
import { localScratchRunner } from '../../../../src/machine/scratch-runner.js'
import { validateNodeComponents } from '../../../../src/operate/reconcile/validation/node-components.js'
import { apiServerBinary } from '../../../client/support/api-server.js'
import { stacked } from '../../../render/support/clusters.js'

const getBinaryPath = (binary: string): string =>
  join(dirname(apiServerBinary() ?? '/none'), binary)

const listRejections = async (spec: object, workerKubelet?: object): Promise<string[]> => {
  const machines = stacked().machines.map((machine) =>
    machine.name === 'w-1' && workerKubelet ? { ...machine, kubelet: workerKubelet } : machine,
  )

  const findings = await validateNodeComponents(
    { ...stacked(), ...spec, machines },
    (binary, args, options) =>
      localScratchRunner({ [binary]: getBinaryPath(binary) })((runner) =>
        runner.run(binary, args, { ...options, allowFailure: true }),
      ),
  )

  return findings.map(
    ({ path, problem }) =>
      `${formatConfigPath(path).replace(/\[\d\]/, '[]')}: ${problem.data.complaint}`,
  )
}

describe.skipIf(!existsSync(getBinaryPath('kubelet')))('the real kubelet and kube-proxy', () => {
  it('accept correct settings', async () => {
    const kubelet = {
      config: { maxPods: 200, systemReserved: { memory: '256Mi' }, logging: { format: 'json' } },
      extraArgs: { v: '2' },
    }

    const spec = {
      kubelet,
      cloudProvider: 'external',
      kubeProxy: { config: { metricsBindAddress: '0.0.0.0:10249' } },
    }

    expect(
      await listRejections(spec, { config: { evictionHard: { 'memory.available': '1Gi' } } }),
    ).toEqual([])
  })

  it('report each unknown field once, with its path in the cluster file', async () => {
    const spec = {
      kubelet: { config: { maxpods: 3 } },
      kubeProxy: { config: { nftables: { sync: '1s' } } },
    }

    expect(
      await listRejections(spec, { config: { authentication: { webhook: { on: true } } } }),
    ).toEqual([
      'spec.kubelet.config.maxpods: unknown field maxpods',
      'spec.machines[].kubelet.config.authentication.webhook.on: unknown field authentication.webhook.on',
      'spec.kubeProxy.config.nftables.sync: unknown field nftables.sync',
    ])
  })

  it.each([
    [{ extraArgs: { v: '2', 'max-pod': '3' } }, 'extraArgs.max-pod: unknown flag: --max-pod'],
    [{ extraArgs: { 'max-pods': 'many' } }, 'extraArgs.max-pods: invalid argument "many"'],
    [
      { config: { podPidsLimit: 9, maxPods: 'many' } },
      'config.maxPods: json: cannot unmarshal string',
    ],
    [{ config: { syncFrequency: '3x' } }, 'config.syncFrequency: time: unknown unit "x"'],
    [
      { config: { featureGates: { Foo: true } } },
      'config.featureGates: unrecognized feature gate: Foo',
    ],
    [
      { config: { imageGCHighThresholdPercent: 120 } },
      'config.imageGCHighThresholdPercent: imageGCHighThresholdPercent',
    ],
  ])('refuse %j', async (kubelet, output) => {
    expect(await listRejections({ kubelet })).toEqual([
      expect.stringContaining(`spec.kubelet.${output}`),
    ])
  })

  it('refuse a value for kube-proxy', async () => {
    expect(await listRejections({ kubeProxy: { config: { metricsBindAddress: 'all' } } })).toEqual([
      expect.stringMatching(/^spec.kubeProxy.config.metricsBindAddress: .*Invalid value/),
    ])
  })
})
