import { isDeepStrictEqual } from 'node:util'
import { sha256 } from '../base/sha256.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { queryApiServer } from '../drain/access.js'
import { guestScript } from '../machine/guest-script.js'
import { controlPlanes } from '../model/cluster.js'
import { caPath } from '../model/managed-file.js'
import type { Edit } from '../model/plan.js'
import { problemError } from '../model/problem.js'
import { endpointUrl } from '../render/endpoint.js'
import { kubeadmConfigPath } from '../render/kubeadm.js'
import { queryApi, requireApi } from './ask-api.js'
import type { StepContext } from './context.js'
import { declare } from './declare.js'
import { foreignFields } from './edits/object-fields.js'
import { nameOf, objectLines, readRecord, recordObject } from './edits/object-record.js'
import { setAsideObjects } from './edits/set-aside.js'
import type { StepWork } from './step.js'

const kubeadmRecord = 'quorate.dev/kubeadm-digest'
const clusterInfoPath = '/api/v1/namespaces/kube-public/configmaps/cluster-info'

/** Measured: more than a minute on a control plane with one slow CPU. */
const recordMs = 180_000

/**
 * The kubeconfig in the ConfigMap cluster-info, with the endpoint as its server. Undefined if it is
 * already correct or does not exist.
 */
const correctedInfo = async (
  { cluster }: StepContext,
  client: Pick<KubernetesClient, 'find'>,
): Promise<string | undefined> => {
  const { kubeconfig = '' } = ((await client.find(clusterInfoPath))?.data ?? {}) as {
    kubeconfig?: string
  }
  const corrected = kubeconfig.replace(/^( *server: ).*$/m, `$1${endpointUrl(cluster)}`)

  return corrected === kubeconfig ? undefined : corrected
}

const recordPlace = { namespace: 'kube-system', name: 'quorate-written-kubeadm' }

export const storedConfigs = async (
  client: Pick<KubernetesClient, 'find'>,
): Promise<KubernetesObject[]> => {
  const found = ['kubeadm-config', 'kubelet-config'].map((name) =>
    client.find(`/api/v1/namespaces/kube-system/configmaps/${name}`),
  )
  return (await Promise.all(found)).flatMap((one) => one ?? [])
}

/**
 * Edits in kubeadm's ConfigMaps. kubeadm replaces their whole data, so an edit is kept only while
 * the step has nothing to do.
 */
const reviewConfigs = async (
  { adopted }: StepContext,
  client: KubernetesClient,
  kept: boolean,
): Promise<{ live: KubernetesObject; edits: Edit[] }[]> => {
  const [configs, record] = await Promise.all([
    storedConfigs(client),
    readRecord(client, recordPlace),
  ])

  return configs.map((live) => {
    const written =
      record.get(nameOf(live)) ?? adopted?.objects.find((object) => nameOf(object) === nameOf(live))
    const isEdited =
      foreignFields(live, ['kubeadm', 'quorate']).some(([top]) => top === 'f:data') &&
      !isDeepStrictEqual(written?.data, live.data)
    const lines = written ? objectLines({ ...live, data: written.data }, live) : []

    return { live, edits: isEdited ? [{ of: nameOf(live), lines, kept }] : [] }
  })
}

/** Why kubeadm must write its records. */
const outdatedRecords = async (
  ctx: StepContext,
  client: KubernetesClient,
): Promise<string | undefined> => {
  const [first, second] = await storedConfigs(client)
  if (!first || !second) return 'kubeadm has no records in this cluster'
  if (first.metadata.annotations?.[kubeadmRecord] !== (await kubeadmDigest(ctx))) {
    return 'recorded with another configuration'
  }

  return (await correctedInfo(ctx, client)) === undefined
    ? undefined
    : 'cluster-info does not name the endpoint'
}

/**
 * `kubeadm upgrade plan` and `kubeadm token create` need these ConfigMaps and roles, so kubeadm
 * writes them itself.
 */
export const recordKubeadm: StepWork = {
  observe: (ctx) =>
    queryApi(ctx, async (client) => {
      const outdated = await outdatedRecords(ctx, client)
      const edits = (await reviewConfigs(ctx, client, !outdated && !ctx.overwrite)).flatMap(
        (config) => config.edits,
      )
      const reason =
        outdated ?? (edits.some(({ kept }) => !kept) ? 'its ConfigMaps were edited' : undefined)

      return {
        ...(reason ? { state: 'todo', reason } : { state: 'done' }),
        ...(edits.length > 0 ? { edits } : {}),
      }
    }),
  run: async (ctx) => {
    const client = await requireApi(ctx)
    const machine =
      controlPlanes(ctx.cluster).find((candidate) => candidate.address === client.host) ??
      controlPlanes(ctx.cluster)[0]
    if (!machine) throw problemError('unexpected-step-error', { reason: 'no control plane' })

    await setAsideObjects(
      ctx,
      await queryApiServer(ctx, (client) => reviewConfigs(ctx, client, false)),
    )

    const script = guestScript('steps/record-kubeadm.sh', { config: kubeadmConfigPath })
    const result = await ctx.fleet
      .machine(machine.name)
      .sh(script, { timeoutMs: recordMs, allowFailure: true })
    if (result.exit !== 0) {
      throw problemError(
        'kubeadm-failed',
        { what: 'kubeadm init phase upload-config', output: result.stdout.trim().slice(-600) },
        { machine: machine.name },
      )
    }

    // kubeadm copies the server from admin.conf, which is this control plane. New nodes would
    // depend on it.
    const kubeconfig = await correctedInfo(ctx, client)
    if (kubeconfig !== undefined) {
      await client.patch(clusterInfoPath, { data: { kubeconfig } }, { deadlineMs: 15_000 })
    }
    await declare(client, recordObject(recordPlace, await storedConfigs(client)), ctx.signal)

    await client.patch(
      '/api/v1/namespaces/kube-system/configmaps/kubeadm-config',
      {
        metadata: { annotations: { [kubeadmRecord]: await kubeadmDigest(ctx) } },
      },
      { deadlineMs: 15_000 },
    )
  },
}

const kubeadmDigest = async (ctx: StepContext): Promise<string> => {
  const first = controlPlanes(ctx.cluster)[0]
  const files = first ? await ctx.desired(first.name) : undefined

  // kubeadm also publishes the certificate authority, in the ConfigMap cluster-info.
  const read =
    files?.filter((file) => file.path === kubeadmConfigPath || file.path === caPath) ?? []
  return sha256(read.map((f) => String(f.content)).join('')).slice(0, 32)
}
