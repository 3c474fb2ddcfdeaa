import { describe, expect, it } from 'vitest'
import { getTiming } from '../../../../src/config/timing.js'
import { hostedComponents } from '../../../../src/features/hosted/render/names.js'
import { installGuestRoutes } from '../../../../src/features/hosted/steps/declare.js'
import { requireHostAccess } from '../../../../src/features/hosted/steps/host-nodes.js'
import { sendHostedImages } from '../../../../src/features/hosted/steps/images.js'
import { changeHostedVersion } from '../../../../src/features/hosted/steps/version.js'
import type { Cluster } from '../../../../src/model/cluster.js'
import { problemError } from '../../../../src/model/problem.js'
import type { StepContext } from '../../../../src/steps/context.js'
import { demo } from '../../../support/demo.js'
import { fakeFleet } from '../../../support/fake-machine.js'

const [oldVersion, newVersion] = ['v1.36.3', 'v1.37.3']

interface Pod {
  component: string
  image: string
  node: string
  terminating?: boolean
}

/**
 * A host cluster with one pod of each component on each node. It replaces one pod between two
 * requests, if no more than `maxUnavailable` are missing then. A failed node runs no pods. `log`
 * shows what changed, in its order.
 */
const hostCluster = (runningVersions: readonly string[], failedNode = '') => {
  const log: string[] = []
  const maxUnavailableHistory: number[] = []
  const pods: Pod[] = hostedComponents.flatMap((component) =>
    runningVersions.map((version, i) => ({
      component,
      image: `registry.k8s.io/${component}:${version}`,
      node: `cp-${i + 1}`,
    })),
  )

  const condition = (node: string) => ({
    type: 'Ready',
    status: node === failedNode ? 'Unknown' : 'True',
  })

  const toApiPod = ({ component, image, node, terminating }: Pod) => ({
    metadata: {
      name: `${component}-${node}`,
      ...(terminating ? { deletionTimestamp: 'now' } : {}),
    },
    // The host cluster may add containers of its own.
    spec: { nodeName: node, containers: [{ image: 'proxy:v9' }, { image }] },
    status: { phase: 'Running', conditions: [condition(node)] },
  })

  const limits = new Map<string, number>()
  const desired = new Map<string, string>()
  const commands = new Map<string, string[]>()

  const client = {
    patch: async (
      path: string,
      {
        spec: { strategy, template },
      }: {
        spec: {
          strategy: { rollingUpdate: { maxUnavailable: number } }
          template?: { spec: { containers: [{ name: string; image: string; command: string[] }] } }
        }
      },
    ) => {
      const { maxUnavailable } = strategy.rollingUpdate
      limits.set(path.split('/').at(-1) ?? '', maxUnavailable)
      if (path.endsWith('apiserver')) maxUnavailableHistory.push(maxUnavailable)
      if (!template) return {}

      const [{ name, image, command }] = template.spec.containers
      expect(path).toBe(`/apis/apps/v1/namespaces/quorate-guest/deployments/${name}`)

      desired.set(name, image)
      commands.set(name, command)
      return { spec: { replicas: runningVersions.length } }
    },
    list: async (path: string) => {
      if (path === '/api/v1/nodes') {
        return {
          items: ['cp-1', 'cp-2', 'cp-3'].map((name) => ({
            metadata: { name },
            status: { conditions: [condition(name)] },
          })),
        }
      }

      const items = pods.map(toApiPod)

      const mayStop = ({ component, node }: Pod): boolean =>
        node === failedNode ||
        (limits.get(component) ?? 1) >
          pods.filter((pod) => pod.component === component && pod.node === failedNode).length

      const outdatedPod = pods.find(
        (pod) =>
          desired.has(pod.component) && desired.get(pod.component) !== pod.image && mayStop(pod),
      )
      if (outdatedPod) {
        outdatedPod.image = desired.get(outdatedPod.component) ?? ''
        log.push(outdatedPod.component)
      }

      return { items }
    },
  }

  return { log, pods, client, commands, maxUnavailableHistory }
}

const context = (
  client: unknown,
  overrides: Partial<StepContext> = {},
  version = newVersion,
): StepContext => {
  const fleet = fakeFleet(demo.machines)
  const extraArgs = { apiServer: { 'new-flag': 'x' } }
  const cluster: Cluster = { ...demo, name: 'guest', kubernetesVersion: version, extraArgs }
  const host = { cluster: demo, fleet, known: true, api: async () => client }

  return {
    cluster,
    timing: getTiming(cluster),
    host,
    emit: () => {},
    inService: async () => true,
    ...overrides,
  } as unknown as StepContext
}

const apiServers = ['kube-apiserver', 'kube-apiserver', 'kube-apiserver']

describe('another version of a hosted control plane', () => {
  it('replaces all API servers before the components that use them', async () => {
    const { log, client } = hostCluster([oldVersion, oldVersion, oldVersion])
    const ctx = context(client)

    expect(await changeHostedVersion.observe(ctx, '')).toEqual({
      state: 'todo',
      reason: `kube-apiserver ${oldVersion} becomes ${newVersion}`,
    })

    await changeHostedVersion.run(ctx, '')
    expect(log.slice(0, 3)).toEqual(apiServers)
    expect(log).toHaveLength(9)
    expect(await changeHostedVersion.observe(ctx, '')).toEqual({ state: 'done' })
  })

  it('replaces them last in a rollback, also from an interrupted upgrade', async () => {
    for (const runningVersions of [
      [newVersion, newVersion, newVersion],
      [newVersion, oldVersion, oldVersion],
    ]) {
      const { log, client } = hostCluster(runningVersions)
      await changeHostedVersion.run(context(client, {}, oldVersion), '')

      const count = runningVersions.filter((version) => version === newVersion).length
      expect(log.slice(-count)).toEqual(apiServers.slice(0, count))
      expect(log).toHaveLength(3 * count)
    }
  })

  it('continues an interrupted upgrade', async () => {
    const { log, client, commands } = hostCluster([newVersion, oldVersion, oldVersion])
    const ctx = context(client)

    expect((await changeHostedVersion.observe(ctx, '')).state).toBe('todo')

    await changeHostedVersion.run(ctx, '')
    expect(log).toHaveLength(6)
    // A flag that the other version does not know may be the reason why the upgrade stopped.
    expect(commands.get('kube-apiserver')).toContain('--new-flag=x')
  })

  it('ignores pods that are terminating, and a cluster that was never in service', async () => {
    const { pods, client } = hostCluster([newVersion])
    pods.push({
      component: 'kube-apiserver',
      image: `registry.k8s.io/kube-apiserver:${oldVersion}`,
      node: 'cp-2',
      terminating: true,
    })

    expect(await changeHostedVersion.observe(context(client), '')).toEqual({ state: 'done' })

    const newCluster = context(hostCluster([oldVersion]).client, { inService: async () => false })
    expect(await changeHostedVersion.observe(newCluster, '')).toEqual({ state: 'done' })
  })

  it('continues after the loss of a node if the version has started on another one, and only then', async () => {
    const { pods, client, maxUnavailableHistory } = hostCluster(
      [newVersion, oldVersion, oldVersion],
      'cp-3',
    )

    await changeHostedVersion.run(context(client), '')

    expect(pods.filter(({ image }) => !image.endsWith(newVersion))).toEqual([])
    expect(maxUnavailableHistory).toEqual([1, 2, 1])

    const notStarted = hostCluster([oldVersion, oldVersion, oldVersion], 'cp-3')
    const controller = new AbortController()
    const outcome = changeHostedVersion
      .run(context(notStarted.client, { signal: controller.signal }), '')
      .catch((error: unknown) => error)

    await expect.poll(() => notStarted.maxUnavailableHistory).toEqual([1])

    setTimeout(() => controller.abort(), 2500)
    expect(await outcome).toBeInstanceOf(Error)
    expect(notStarted.maxUnavailableHistory).toEqual([1])
  })

  it('returns to the previous version without the failed node that prevented the upgrade', async () => {
    const { client, log } = hostCluster([oldVersion, oldVersion, newVersion], 'cp-3')

    await changeHostedVersion.run(context(client, {}, oldVersion), '')

    expect(log).toHaveLength(3)
  })
})

/** The error for a machine of the host cluster that does not respond. */
const unreachableError = (machine: string): Error =>
  problemError(
    'ssh-connection-failed',
    { address: '', user: '', port: 22, said: 'No route to host' },
    { machine },
  )

/** Node cp-3 does not respond. `failed`: the node that Kubernetes reports as NotReady. */
const withUnreachableNode = (failedNode: string, overrides: Partial<StepContext> = {}) => {
  const notes: string[] = []
  const emit = (event: { text?: string }) => void notes.push(event.text ?? '')
  const ctx = context(hostCluster([oldVersion], failedNode).client, {
    ...overrides,
    emit,
  } as unknown as Partial<StepContext>)
  const fleet = fakeFleet(demo.machines, (_, { name }) => {
    if (name === 'cp-3') throw unreachableError(name)
    return undefined
  })

  return { notes, fleet, ctx: { ...ctx, host: { ...ctx.host, fleet } } as StepContext }
}

describe('the nodes of the host cluster', () => {
  it('receive the images if they can run the pods', async () => {
    const recipients: string[] = []
    const ctx = context(hostCluster([oldVersion], 'cp-3').client, {
      uploadToHost: async ({ name }) => void recipients.push(name),
    })

    expect(await sendHostedImages.observe(ctx, '')).toEqual({
      state: 'todo',
      reason: 'not on cp-1, cp-2',
    })

    await sendHostedImages.run(ctx, '')
    expect(recipients).toEqual(['cp-1', 'cp-2'])
  })

  it('prevent no change of the hosted cluster when one has failed', async () => {
    const { ctx, fleet, notes } = withUnreachableNode('cp-3')
    expect((await installGuestRoutes.observe(ctx, '')).state).toBe('todo')

    await installGuestRoutes.run(ctx, '')
    expect(notes).toEqual([expect.stringMatching(/skipped cp-3 /)])
    expect(fleet.fakes.get('cp-1')?.scripts.at(-1)).toContain('systemctl start quorate-guest-guest')
  })

  it('prevent a change if one may still run pods, or if none responds', async () => {
    const { ctx } = withUnreachableNode('', { signal: AbortSignal.timeout(1500) })
    await expect(installGuestRoutes.run(ctx, '')).rejects.toThrow()

    const host = {
      ...requireHostAccess(ctx),
      cluster: { ...demo, machines: demo.machines.filter(({ name }) => name === 'cp-3') },
    }
    const singleNodeCtx = { ...withUnreachableNode('cp-3').ctx, host }

    await expect(
      installGuestRoutes.run(
        {
          ...singleNodeCtx,
          host: { ...host, api: withUnreachableNode('cp-3').ctx.host?.api ?? host.api },
        },
        '',
      ),
    ).rejects.toThrow('Q3006')
  })

  it('can fail just before the images are uploaded', async () => {
    const upload = async ({ name }: { name: string }) => {
      if (name === 'cp-3') throw unreachableError(name)
    }

    const { ctx, notes } = withUnreachableNode('', { uploadToHost: upload })
    expect(await sendHostedImages.observe(ctx, '')).toEqual({
      state: 'todo',
      reason: 'not on cp-1, cp-2, cp-3',
    })

    // Kubernetes reports the failure only after some time.
    let requestCount = 0
    const hostAfterFailure = withUnreachableNode('cp-3').ctx.host
    const host = {
      ...requireHostAccess(ctx),
      api: async (ms: number) =>
        requestCount++ < 2 ? ctx.host?.api(ms) : hostAfterFailure?.api(ms),
    }

    await sendHostedImages.run({ ...ctx, host }, '')
    expect(notes).toEqual([expect.stringMatching(/skipped cp-3 /)])
  })
})
