import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { pause } from '../../../src/base/clock.js'
import { type Lease, nodeLeasesPath } from '../../../src/client/kubernetes-lease.js'
import type { Machine } from '../../../src/machine/machine.js'
import type { StepContext } from '../../../src/steps/context.js'
import { withNodeLease } from '../../../src/steps/static-pods/node-lease.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcdPath || !serverPath)('the Lease of a control plane that restarts', () => {
  let etcd: EtcdCluster
  let server: ApiServer
  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath ?? '', 1)
    server = await ApiServer.start(serverPath ?? '', etcd)
  }, 180_000)
  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  // The clock of the machine is years behind that of this computer.
  const lastRenewTime = '2020-01-01T00:00:00.000900Z'
  const polling = { timeout: 30_000 }

  const createContext = (api = async () => server.client) =>
    ({
      api,
      resetApiClient: () => {},
      timing: { node: { leaseDurationMs: 40 } },
    }) as unknown as StepContext

  const createMachine = async (name: string, sh = async () => ({})) => {
    const body = { metadata: { name }, spec: { holderIdentity: name, renewTime: lastRenewTime } }
    await server.client.raw('POST', nodeLeasesPath, { body })

    return { name, sh } as unknown as Machine
  }

  const readRenewTime = async ({ name }: Machine) =>
    (await server.client.get<Lease>(`${nodeLeasesPath}/${name}`)).spec?.renewTime ?? ''

  it('is renewed by the clock of its machine, until the restart ends', async () => {
    const machine = await createMachine('cp-1')
    await withNodeLease(createContext(), machine, () =>
      expect.poll(() => readRenewTime(machine), polling).toMatch(/^2020-01-01T00:00:00\.0[1-9]/),
    )

    // A renewal that was on its way may still arrive.
    await pause(200)
    const renewTime = await readRenewTime(machine)
    await pause(200)
    expect(await readRenewTime(machine)).toBe(renewTime)
  })

  it('is not renewed if the machine no longer responds', async () => {
    let attempts = 0
    const machine = await createMachine('cp-2', async () => {
      attempts++
      throw new Error('no route to host')
    })

    await withNodeLease(createContext(), machine, () =>
      expect.poll(() => attempts, polling).toBeGreaterThan(3),
    )
    expect(await readRenewTime(machine)).toBe(lastRenewTime)
  })

  it('keeps a renewal of the kubelet that comes in between', async () => {
    const renewTime = '2021-01-01T00:00:00.000000Z'
    let attempts = 0
    const machine = await createMachine('cp-3', async () => {
      if (++attempts > 1) throw new Error('no route to host')
      return server.client.patch(`${nodeLeasesPath}/cp-3`, { spec: { renewTime } })
    })

    await withNodeLease(createContext(), machine, () =>
      expect.poll(() => attempts, polling).toBeGreaterThan(1),
    )
    expect(await readRenewTime(machine)).toBe(renewTime)
  })

  it('is renewed after the API has failed, and leaves the error of the restart as it is', async () => {
    const machine = await createMachine('cp-4')
    let calls = 0
    const ctx = createContext(async () => {
      if (++calls < 4) throw new Error('connection refused')
      return server.client
    })

    const restart = withNodeLease(ctx, machine, async () => {
      await expect.poll(() => readRenewTime(machine), polling).not.toBe(lastRenewTime)
      throw new Error('the restart has failed')
    })
    await expect(restart).rejects.toThrow('the restart has failed')
  })
})
