import { describe, expect, it } from 'vitest'
import { getTiming } from '../../src/config/timing.js'
import { hostedComponents } from '../../src/features/hosted/render/names.js'
import { installGuestRoutes } from '../../src/features/hosted/steps/declare.js'
import { requireHostAccess } from '../../src/features/hosted/steps/host-nodes.js'
import { sendHostedImages } from '../../src/features/hosted/steps/images.js'
import { changeHostedVersion } from '../../src/features/hosted/steps/version.js'
import { fakeFleet } from '../../src/machine/fake.js'
import type { Cluster } from '../../src/model/cluster.js'
import { problemError } from '../../src/model/problem.js'
import type { StepContext } from '../../src/steps/context.js'
import { demo } from '../demo.js'

const [old, next] = ['v1.36.3', 'v1.37.3']

interface Pod {
  component: string
  image: string
  node: string
  ending?: boolean
}

/**
 * A host cluster with one pod of each component on each node. It replaces one pod between two
 * requests, if no more than `maxUnavailable` are missing then. A failed node runs no pods. `log`
 * shows what changed, in its order.
 */
const hostCluster = (running: readonly string[], failed = '') => {
  const log: string[] = []
  const allowed: number[] = []
  const pods: Pod[] = hostedComponents.flatMap((component) =>
    running.map((version, i) => ({
      component,
      image: `registry.k8s.io/${component}:${version}`,
      node: `cp-${i + 1}`,
    })),
  )

  const condition = (node: string) => ({
    type: 'Ready',
    status: node === failed ? 'Unknown' : 'True',
  })

  const object = ({ component, image, node, ending }: Pod) => ({
    metadata: { name: `${component}-${node}`, ...(ending ? { deletionTimestamp: 'now' } : {}) },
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
      if (path.endsWith('apiserver')) allowed.push(maxUnavailable)
      if (!template) return {}

      const [{ name, image, command }] = template.spec.containers
      expect(path).toBe(`/apis/apps/v1/namespaces/quorate-guest/deployments/${name}`)

      desired.set(name, image)
      commands.set(name, command)
      return { spec: { replicas: running.length } }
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

      const items = pods.map(object)

      const mayStop = ({ component, node }: Pod): boolean =>
        node === failed ||
        (limits.get(component) ?? 1) >
          pods.filter((pod) => pod.component === component && pod.node === failed).length

      const late = pods.find(
        (pod) =>
          desired.has(pod.component) && desired.get(pod.component) !== pod.image && mayStop(pod),
      )
      if (late) {
        late.image = desired.get(late.component) ?? ''
        log.push(late.component)
      }

      return { items }
    },
  }

  return { log, pods, client, commands, allowed }
}

const context = (client: unknown, rest: Partial<StepContext> = {}, version = next): StepContext => {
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
    ...rest,
  } as unknown as StepContext
}

const apiServers = ['kube-apiserver', 'kube-apiserver', 'kube-apiserver']

describe('another version of a hosted control plane', () => {
  it('replaces all API servers before the components that use them', async () => {
    const { log, client } = hostCluster([old, old, old])
    const ctx = context(client)
    expect(await changeHostedVersion.observe(ctx, '')).toEqual({
      state: 'todo',
      reason: `kube-apiserver ${old} becomes ${next}`,
    })

    await changeHostedVersion.run(ctx, '')
    expect(log.slice(0, 3)).toEqual(apiServers)
    expect(log).toHaveLength(9)
    expect(await changeHostedVersion.observe(ctx, '')).toEqual({ state: 'done' })
  })

  it('replaces them last on the way back, also from an interrupted upgrade', async () => {
    for (const running of [
      [next, next, next],
      [next, old, old],
    ]) {
      const { log, client } = hostCluster(running)
      await changeHostedVersion.run(context(client, {}, old), '')

      const count = running.filter((version) => version === next).length
      expect(log.slice(-count)).toEqual(apiServers.slice(0, count))
      expect(log).toHaveLength(3 * count)
    }
  })

  it('continues an interrupted upgrade', async () => {
    const { log, client, commands } = hostCluster([next, old, old])
    const ctx = context(client)
    expect((await changeHostedVersion.observe(ctx, '')).state).toBe('todo')

    await changeHostedVersion.run(ctx, '')
    expect(log).toHaveLength(6)
    // A flag that the other version does not know may be the reason why the upgrade stopped.
    expect(commands.get('kube-apiserver')).toContain('--new-flag=x')
  })

  it('ignores pods that are ending, and a cluster that was never in service', async () => {
    const { pods, client } = hostCluster([next])
    pods.push({
      component: 'kube-apiserver',
      image: `registry.k8s.io/kube-apiserver:${old}`,
      node: 'cp-2',
      ending: true,
    })

    expect(await changeHostedVersion.observe(context(client), '')).toEqual({ state: 'done' })

    const created = context(hostCluster([old]).client, { inService: async () => false })
    expect(await changeHostedVersion.observe(created, '')).toEqual({ state: 'done' })
  })

  it('goes on after the loss of a node if the version has started on another one, and only then', async () => {
    const { pods, client, allowed } = hostCluster([next, old, old], 'cp-3')
    await changeHostedVersion.run(context(client), '')
    expect(pods.filter(({ image }) => !image.endsWith(next))).toEqual([])
    expect(allowed).toEqual([1, 2, 1])

    const unproven = hostCluster([old, old, old], 'cp-3')
    const stop = new AbortController()
    const running = changeHostedVersion
      .run(context(unproven.client, { signal: stop.signal }), '')
      .catch((error: unknown) => error)

    await expect.poll(() => unproven.allowed).toEqual([1])

    setTimeout(() => stop.abort(), 2500)
    expect(await running).toBeInstanceOf(Error)
    expect(unproven.allowed).toEqual([1])
  })

  it('returns to the previous version without the failed node that prevented the upgrade', async () => {
    const { client, log } = hostCluster([old, old, next], 'cp-3')
    await changeHostedVersion.run(context(client, {}, old), '')
    expect(log).toHaveLength(3)
  })
})

/** A machine of the host cluster that does not respond. */
const silence = (machine: string): Error =>
  problemError(
    'ssh-connection-failed',
    { address: '', user: '', port: 22, said: 'No route to host' },
    { machine },
  )

/** Node cp-3 does not respond. `failed`: the node that Kubernetes reports as NotReady. */
const withSilentNode = (failed: string, rest: Partial<StepContext> = {}) => {
  const notes: string[] = []
  const emit = (event: { text?: string }) => void notes.push(event.text ?? '')
  const ctx = context(hostCluster([old], failed).client, {
    ...rest,
    emit,
  } as unknown as Partial<StepContext>)
  const fleet = fakeFleet(demo.machines, (_, { name }) => {
    if (name === 'cp-3') throw silence(name)
    return undefined
  })

  return { notes, fleet, ctx: { ...ctx, host: { ...ctx.host, fleet } } as StepContext }
}

describe('the nodes of the host cluster', () => {
  it('receive the images if they can run the pods', async () => {
    const sent: string[] = []
    const ctx = context(hostCluster([old], 'cp-3').client, {
      uploadToHost: async ({ name }) => void sent.push(name),
    })

    expect(await sendHostedImages.observe(ctx, '')).toEqual({
      state: 'todo',
      reason: 'not on cp-1, cp-2',
    })

    await sendHostedImages.run(ctx, '')
    expect(sent).toEqual(['cp-1', 'cp-2'])
  })

  it('prevent no change of the hosted cluster when one has failed', async () => {
    const { ctx, fleet, notes } = withSilentNode('cp-3')
    expect((await installGuestRoutes.observe(ctx, '')).state).toBe('todo')

    await installGuestRoutes.run(ctx, '')
    expect(notes).toEqual([expect.stringMatching(/skipped cp-3 /)])
    expect(fleet.fakes.get('cp-1')?.scripts.at(-1)).toContain('systemctl start quorate-guest-guest')
  })

  it('prevent a change if one may still run pods, or if none responds', async () => {
    const { ctx } = withSilentNode('', { signal: AbortSignal.timeout(1500) })
    await expect(installGuestRoutes.run(ctx, '')).rejects.toThrow()

    const host = {
      ...requireHostAccess(ctx),
      cluster: { ...demo, machines: demo.machines.filter(({ name }) => name === 'cp-3') },
    }
    const alone = { ...withSilentNode('cp-3').ctx, host }

    await expect(
      installGuestRoutes.run(
        { ...alone, host: { ...host, api: withSilentNode('cp-3').ctx.host?.api ?? host.api } },
        '',
      ),
    ).rejects.toThrow('Q3006')
  })

  it('can fail just before the images are uploaded', async () => {
    const upload = async ({ name }: { name: string }) => {
      if (name === 'cp-3') throw silence(name)
    }

    const { ctx, notes } = withSilentNode('', { uploadToHost: upload })
    expect(await sendHostedImages.observe(ctx, '')).toEqual({
      state: 'todo',
      reason: 'not on cp-1, cp-2, cp-3',
    })

    // Kubernetes reports the failure only after some time.
    let asked = 0
    const later = withSilentNode('cp-3').ctx.host
    const host = {
      ...requireHostAccess(ctx),
      api: async (ms: number) => (asked++ < 2 ? ctx.host?.api(ms) : later?.api(ms)),
    }

    await sendHostedImages.run({ ...ctx, host }, '')
    expect(notes).toEqual([expect.stringMatching(/skipped cp-3 /)])
  })
})
