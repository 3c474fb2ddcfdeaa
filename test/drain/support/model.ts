import { ApiError, type KubernetesObject } from '../../../src/client/kubernetes.js'
import { findKnownResource, getCollectionPath } from '../../../src/client/kubernetes-object.js'
import type { Pod } from '../../../src/client/kubernetes-pod.js'
import type { ApiAccess, NodeClient } from '../../../src/drain/access.js'

interface Workload {
  replicas: number
  kind?: 'ReplicaSet' | 'StatefulSet' | 'DaemonSet' | 'Job' | undefined
  /** Seconds that a new pod needs until it is ready. */
  startS?: number
  labels?: Record<string, string>
  /**
   * Fields of its pods. The scheduler of this model knows only nodeSelector, and whether there are
   * tolerations.
   */
  spec?: Pod['spec']
  /** Fields of the status of its pods while they are not ready. */
  unreadyStatus?: object
  controllerSpec?: object
}

/**
 * An API server with nodes, pods, their controllers and disruption budgets, on a clock that moves
 * only when somebody waits. It refuses evictions by the rules of Kubernetes
 * (pkg/registry/core/pod/storage/eviction.go), for budgets given as minAvailable in pods.
 */
export class ModelCluster {
  nowMs = 0
  readonly nodes = new Map<string, KubernetesObject & { spec: Record<string, unknown> }>()
  readonly pods = new Map<string, Pod & { readyAtMs: number; endsAtMs?: number }>()
  readonly budgets: (KubernetesObject & { spec: Record<string, unknown> })[] = []
  readonly attachments: KubernetesObject[] = []
  readonly volumes: KubernetesObject[] = []
  readonly claims: KubernetesObject[] = []
  readonly preemptions: object[] = []
  readonly workloads = new Map<string, Workload>()
  /** Returns an error response to an eviction before budgets are checked, or undefined. */
  reject: () => { status: number; body: string } | undefined = () => undefined
  readonly evictions: { pod: string; atMs: number }[] = []
  /** Fewest ready pods that a workload ever had. */
  readonly minReadyPods = new Map<string, number>()
  #count = 0

  addNode(name: string, taints: object[] = []): void {
    const status = { conditions: [{ type: 'Ready', status: 'True' }] }
    this.nodes.set(name, {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name, labels: { 'kubernetes.io/hostname': name } },
      spec: { taints },
      status,
    })
  }

  run(name: string, workload: Workload, nodes: readonly string[]): void {
    this.workloads.set(name, workload)
    for (const node of nodes) this.#start(name, node, 0)
  }

  /** Adds a PVC whose volume is on the disk of one node. */
  localVolume(name: string, node: string): void {
    const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }]
    this.volumes.push({
      metadata: { name },
      spec: {
        local: {},
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      },
    })

    this.claims.push({ metadata: { name, namespace: 'default' }, spec: { volumeName: name } })
  }

  /** The kubelet stops reporting, so the pods of the node never terminate. */
  silence(node: string): void {
    this.nodes.get(node).status = { conditions: [{ type: 'Ready', status: 'Unknown' }] }
  }

  #isAlive = (pod: Pod): boolean =>
    this.nodes.get(pod.spec?.nodeName)?.status?.conditions?.[0]?.status !== 'Unknown'

  protect(
    name: string,
    minAvailable: number,
    labels: Record<string, string> = { app: name },
  ): void {
    const spec = { minAvailable, selector: { matchLabels: labels } }
    this.budgets.push({
      apiVersion: 'policy/v1',
      kind: 'PodDisruptionBudget',
      metadata: { name, namespace: 'default', generation: 1 },
      spec,
    })
  }

  #start(app: string, node: string, startS: number): void {
    const workload = this.workloads.get(app)
    const name = `${app}-${++this.#count}`
    const apiVersion = workload?.kind === 'Job' ? 'batch/v1' : 'apps/v1'
    const ownerReferences =
      workload?.kind === undefined
        ? []
        : [{ apiVersion, kind: workload.kind, name: app, controller: true }]

    const metadata = {
      name,
      namespace: 'default',
      uid: name,
      labels: { app, ...workload?.labels },
      ownerReferences,
    }

    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata,
      spec: { ...workload?.spec, nodeName: node },
      status: { phase: 'Running' },
    }

    this.pods.set(name, { ...pod, readyAtMs: this.nowMs + startS * 1000 })
  }

  countReadyPods(app: string): number {
    return [...this.pods.values()].filter(
      (pod) => pod.metadata.labels?.app === app && this.#isReady(pod),
    ).length
  }

  #isReady = (pod: { readyAtMs: number; endsAtMs?: number }): boolean =>
    pod.endsAtMs === undefined && pod.readyAtMs <= this.nowMs && this.#isAlive(pod)

  #toApiPod = (pod: Pod & { readyAtMs: number; endsAtMs?: number }): Pod => ({
    ...pod,
    metadata: {
      ...pod.metadata,
      ...(pod.endsAtMs === undefined ? {} : { deletionTimestamp: 'now' }),
    },
    status: {
      phase: 'Running',
      conditions: [{ type: 'Ready', status: this.#isReady(pod) ? 'True' : 'False' }],
      ...(this.#isReady(pod) ? {} : this.workloads.get(pod.metadata.labels.app)?.unreadyStatus),
    },
  })

  advance(ms: number): void {
    for (const end = this.nowMs + ms; this.nowMs < end; ) {
      this.nowMs += 100
      for (const [name, pod] of this.pods) {
        if (pod.endsAtMs !== undefined && pod.endsAtMs <= this.nowMs && this.#isAlive(pod)) {
          this.pods.delete(name)
        }
      }

      this.#recordMinReadyPods()
    }
  }

  #recordMinReadyPods(): void {
    for (const app of this.workloads.keys()) {
      this.minReadyPods.set(
        app,
        Math.min(this.minReadyPods.get(app) ?? Number.MAX_VALUE, this.countReadyPods(app)),
      )
    }
  }

  #budgetStatus(budget: KubernetesObject & { spec: Record<string, unknown> }): KubernetesObject {
    const { matchLabels } = budget.spec.selector as { matchLabels: Record<string, string> }
    const selectedPods = [...this.pods.values()].filter((pod) =>
      Object.entries(matchLabels).every(([key, value]) => pod.metadata.labels?.[key] === value),
    )
    const healthy = selectedPods.filter(this.#isReady).length
    const desired = Number(budget.spec.minAvailable)
    const expected =
      this.workloads.get(selectedPods[0]?.metadata.labels?.app ?? '')?.replicas ??
      selectedPods.length

    return {
      ...budget,
      status: {
        observedGeneration: 1,
        expectedPods: expected,
        desiredHealthy: desired,
        currentHealthy: healthy,
      },
    }
  }

  #evict(name: string): { status: number; body: Buffer } {
    const respond = (status: number, message = ''): { status: number; body: Buffer } => ({
      status,
      body: Buffer.from(JSON.stringify({ code: status, reason: 'x', message })),
    })

    const pod = this.pods.get(name)
    if (!pod) return respond(404)

    const rejection = this.reject()
    if (rejection) return { ...rejection, body: Buffer.from(rejection.body) }

    const matchingBudgets = this.budgets
      .map((budget) => this.#budgetStatus(budget))
      .filter(({ spec }) => {
        const { matchLabels } = (spec as { selector: { matchLabels: Record<string, string> } })
          .selector
        return Object.entries(matchLabels).every(
          ([key, value]) => pod.metadata.labels?.[key] === value,
        )
      })

    if (matchingBudgets.length > 1) return respond(500, 'more than one PodDisruptionBudget')

    const { currentHealthy = 1, desiredHealthy = 0 } = (matchingBudgets[0]?.status ?? {}) as Record<
      string,
      number
    >
    if (currentHealthy <= desiredHealthy) return respond(429, 'would violate the budget')

    pod.endsAtMs = this.nowMs + (pod.spec?.terminationGracePeriodSeconds ?? 2) * 1000
    this.evictions.push({ pod: name, atMs: this.nowMs })

    const app = pod.metadata.labels?.app ?? ''
    const { nodeSelector = {}, tolerations } = pod.spec ?? {}
    const targetNode = [...this.nodes.values()].find(
      ({ metadata, spec }) =>
        (!spec.unschedulable || tolerations) &&
        this.#isAlive({ spec: { nodeName: metadata.name } }) &&
        Object.entries(nodeSelector).every(([key, value]) => metadata.labels?.[key] === value),
    )
    if (targetNode && this.workloads.get(app)?.kind) {
      this.#start(app, targetNode.metadata.name, this.workloads.get(app)?.startS ?? 3)
    }

    this.#recordMinReadyPods()
    return respond(201)
  }

  /** What a controller's status shows. */
  #controller(path: string): unknown {
    const app = path.split('/').at(-1) ?? ''
    return {
      kind: this.workloads.get(app)?.kind,
      metadata: { name: app, namespace: 'default' },
      spec: {
        replicas: this.workloads.get(app)?.replicas,
        ...this.workloads.get(app)?.controllerSpec,
      },
      status: { readyReplicas: this.countReadyPods(app) },
    }
  }

  get client(): NodeClient {
    const find = async (path: string): Promise<unknown> => {
      const name = path.split('/').at(-1) ?? ''
      if (path.startsWith('/api/v1/nodes/')) return this.nodes.get(name)

      return path.includes('/pods/') ? this.pods.get(name) : this.#controller(path)
    }

    const listControllers = (kind: string) =>
      [...this.workloads.keys()]
        .map((app) => this.#controller(app))
        .filter((controller) => controller.kind === kind)

    const lists: Record<string, () => KubernetesObject[]> = {
      '/api/v1/nodes': () => [...this.nodes.values()],
      '/api/v1/pods': () => [...this.pods.values()].map(this.#toApiPod),
      '/api/v1/namespaces/default/pods': () => [...this.pods.values()].map(this.#toApiPod),
      '/apis/apps/v1/replicasets': () => listControllers('ReplicaSet'),
      '/apis/apps/v1/statefulsets': () => listControllers('StatefulSet'),
      '/apis/apps/v1/daemonsets': () => listControllers('DaemonSet'),
      '/apis/batch/v1/jobs': () => listControllers('Job'),
      '/api/v1/events': () => this.preemptions,
      '/api/v1/persistentvolumes': () => this.volumes,
      '/api/v1/persistentvolumeclaims': () => this.claims,
      '/apis/policy/v1/poddisruptionbudgets': () =>
        this.budgets.map((budget) => this.#budgetStatus(budget)),
      '/apis/storage.k8s.io/v1/volumeattachments': () => this.attachments,
    }

    const fake = {
      endpoint: 'model',
      find,
      get: find,
      list: async (path: string, { fieldSelector = '', labelSelector = '' } = {}) => {
        const node = /^spec.nodeName=(.*)$/.exec(fieldSelector)?.[1]
        const [key, value] = labelSelector.split('=')
        const items = (lists[path]?.() ?? []).filter(
          (item) => !key || item.metadata.labels?.[key] === value,
        )
        return {
          metadata: {},
          items: node ? items.filter((item) => (item as Pod).spec?.nodeName === node) : items,
        }
      },
      patch: async (
        path: string,
        { metadata, spec }: { metadata: { annotations?: object }; spec: Record<string, unknown> },
      ) => {
        const node = this.nodes.get(path.split('/').at(-1) ?? '')
        if (!node) throw new ApiError(404, 'NotFound', '', 'model', path)

        // A merge patch: null removes a field.
        const mergePatch = <T>(
          current: Record<string, T> = {},
          change: object = {},
        ): Record<string, T> =>
          Object.fromEntries(
            Object.entries({ ...current, ...change }).filter(([, value]) => value !== null),
          )

        node.metadata.annotations = mergePatch(node.metadata.annotations, metadata.annotations)
        node.spec = mergePatch(node.spec, spec)
        if (node.spec.taints?.some(({ effect }) => effect === 'NoExecute')) {
          for (const pod of this.pods.values()) {
            if (pod.spec?.nodeName === node.metadata.name && !pod.spec.tolerations) {
              pod.endsAtMs ??= this.nowMs + 2000
            }
          }
        }

        return node
      },
      delete: async (path: string) => this.pods.delete(path.split('/').at(-1) ?? ''),
      getObjectPath: async ({ apiVersion, kind, metadata }: KubernetesObject) =>
        `${getCollectionPath(apiVersion, findKnownResource(apiVersion, kind) ?? { plural: 'replicasets', namespaced: true }, 'default')}/${metadata.name}`,
      raw: async (_method: string, path: string) => this.#evict(path.split('/').at(-2) ?? ''),
    }

    return fake as unknown as NodeClient
  }

  get access(): ApiAccess {
    const clock = { nowMs: () => this.nowMs, sleep: async (ms: number) => this.advance(ms) }
    return { api: async () => this.client, resetApiClient: () => {}, clock }
  }
}
