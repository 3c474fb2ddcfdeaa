// The step in which kubeadm uploads its own ConfigMaps (kubeadm-config, kubelet-config,
// cluster-info) and roles. `kubeadm upgrade plan` and `kubeadm token create` need them.

import { isDeepStrictEqual } from 'node:util'
import { sha256 } from '../base/sha256.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { ConfigMap } from '../client/kubernetes-config.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { queryApiServer } from '../drain/access.js'
import { guestScript } from '../machine/guest-script.js'
import { controlPlanes } from '../model/cluster.js'
import { caPath } from '../model/managed-file.js'
import type { Edit } from '../model/plan.js'
import { problemError } from '../model/problem.js'
import { endpointUrl } from '../render/endpoint.js'
import { kubeadmConfigPath } from '../render/kubeadm.js'
import { observeThroughApi, requireApi } from './api-access.js'
import type { StepContext } from './context.js'
import { listForeignFields } from './edits/object-fields.js'
import {
  buildRecordSecret,
  diffObjects,
  formatObjectName,
  readRecord,
} from './edits/object-record.js'
import { setAsideObjects } from './edits/set-aside.js'
import { applyWithRetry } from './server-side-apply.js'
import type { StepWork } from './step.js'

const digestAnnotation = 'quorate.dev/kubeadm-digest'
const clusterInfoPath = '/api/v1/namespaces/kube-public/configmaps/cluster-info'

/** The upload was measured at more than a minute on a control plane with one slow CPU. */
const uploadTimeoutMs = 180_000
const patchOptions = { deadlineMs: 15_000 }

/**
 * Returns the kubeconfig of the cluster-info ConfigMap with the control plane endpoint as its
 * server. Undefined if it is already correct or does not exist.
 */
const findClusterInfoCorrection = async (
  { cluster }: StepContext,
  client: Pick<KubernetesClient, 'find'>,
): Promise<string | undefined> => {
  const clusterInfo = await client.find<ConfigMap>(clusterInfoPath)
  const { kubeconfig = '' } = clusterInfo?.data ?? {}
  const correctedKubeconfig = kubeconfig.replace(/^( *server: ).*$/m, `$1${endpointUrl(cluster)}`)

  return correctedKubeconfig === kubeconfig ? undefined : correctedKubeconfig
}

const recordLocation = { namespace: 'kube-system', name: 'quorate-written-kubeadm' }

/** Reads the kubeadm-config and kubelet-config ConfigMaps, omitting any that does not exist. */
export const readKubeadmConfigMaps = async (
  client: Pick<KubernetesClient, 'find'>,
): Promise<KubernetesObject[]> => {
  const requests = ['kubeadm-config', 'kubelet-config'].map((name) =>
    client.find(`/api/v1/namespaces/kube-system/configmaps/${name}`),
  )
  return (await Promise.all(requests)).flatMap((configMap) => configMap ?? [])
}

/**
 * Finds manual edits in kubeadm's ConfigMaps. kubeadm replaces all their data, so an edit is kept
 * only as long as the step has nothing to do.
 */
const reviewConfigMaps = async (
  { adopted }: StepContext,
  client: KubernetesClient,
  kept: boolean,
): Promise<{ live: KubernetesObject; edits: Edit[] }[]> => {
  const [configMaps, record] = await Promise.all([
    readKubeadmConfigMaps(client),
    readRecord(client, recordLocation),
  ])

  return configMaps.map((live) => {
    const written =
      record.get(formatObjectName(live)) ??
      adopted?.objects.find((object) => formatObjectName(object) === formatObjectName(live))

    const hasForeignData = listForeignFields(live, ['kubeadm', 'quorate']).some(
      ([root]) => root === 'f:data',
    )
    const isEdited = hasForeignData && !isDeepStrictEqual(written?.data, live.data)
    const lines = written ? diffObjects({ ...live, data: written.data }, live) : []

    return { live, edits: isEdited ? [{ of: formatObjectName(live), lines, kept }] : [] }
  })
}

/** Computes a digest of the files whose content kubeadm uploads. */
const computeConfigDigest = async (ctx: StepContext): Promise<string> => {
  const [controlPlane] = controlPlanes(ctx.cluster)
  const files = controlPlane ? await ctx.desired(controlPlane.name) : undefined

  // kubeadm also publishes the CA certificate, in the cluster-info ConfigMap.
  const inputs = files?.filter(({ path }) => path === kubeadmConfigPath || path === caPath) ?? []
  return sha256(inputs.map(({ content }) => String(content)).join('')).slice(0, 32)
}

/**
 * Returns the reason why kubeadm must upload its configuration, or undefined if it is up to date.
 */
const findUploadReason = async (
  ctx: StepContext,
  client: KubernetesClient,
): Promise<string | undefined> => {
  const [kubeadmConfig, kubeletConfig] = await readKubeadmConfigMaps(client)
  if (!kubeadmConfig || !kubeletConfig) return 'kubeadm has no records in this cluster'

  const uploadedDigest = kubeadmConfig.metadata.annotations?.[digestAnnotation]
  if (uploadedDigest !== (await computeConfigDigest(ctx))) {
    return 'recorded with another configuration'
  }

  const correction = await findClusterInfoCorrection(ctx, client)
  return correction === undefined ? undefined : 'cluster-info does not name the endpoint'
}

const uploadConfig = async (ctx: StepContext, machine: string): Promise<void> => {
  const script = guestScript('steps/record-kubeadm.sh', { config: kubeadmConfigPath })
  const { exit, stdout } = await ctx.fleet
    .machine(machine)
    .sh(script, { timeoutMs: uploadTimeoutMs, allowFailure: true })

  if (exit !== 0) {
    throw problemError(
      'kubeadm-failed',
      { what: 'kubeadm init phase upload-config', output: stdout.trim().slice(-600) },
      { machine },
    )
  }
}

/**
 * kubeadm copies the server address from admin.conf, which points to one control plane. New nodes
 * would then depend on that machine.
 */
const correctClusterInfo = async (ctx: StepContext, client: KubernetesClient): Promise<void> => {
  const kubeconfig = await findClusterInfoCorrection(ctx, client)
  if (kubeconfig === undefined) return

  await client.patch(clusterInfoPath, { data: { kubeconfig } }, patchOptions)
}

/** The digest comes last, because it marks the step as done. */
const recordUpload = async (ctx: StepContext): Promise<void> => {
  const configMaps = await queryApiServer(ctx, readKubeadmConfigMaps)
  const record = buildRecordSecret(recordLocation, configMaps)
  await applyWithRetry(await requireApi(ctx), record, ctx.signal)

  const annotations = { [digestAnnotation]: await computeConfigDigest(ctx) }
  await queryApiServer(ctx, (client) =>
    client.patch(
      '/api/v1/namespaces/kube-system/configmaps/kubeadm-config',
      { metadata: { annotations } },
      patchOptions,
    ),
  )
}

export const uploadKubeadmConfig: StepWork = {
  observe: (ctx) =>
    observeThroughApi(ctx, async (client) => {
      const reason = await findUploadReason(ctx, client)
      const keepsEdits = !reason && !ctx.overwrite
      const reviews = await reviewConfigMaps(ctx, client, keepsEdits)
      const edits = reviews.flatMap((review) => review.edits)
      const effects = edits.length > 0 ? { edits } : {}

      if (reason) return { state: 'todo', reason, ...effects }
      if (edits.some(({ kept }) => !kept)) {
        return { state: 'todo', reason: 'its ConfigMaps were edited', ...effects }
      }

      return { state: 'done', ...effects }
    }),
  run: async (ctx) => {
    const { host } = await requireApi(ctx)
    const candidates = controlPlanes(ctx.cluster)
    const machine = candidates.find(({ address }) => address === host) ?? candidates[0]
    if (!machine) throw problemError('unexpected-step-error', { reason: 'no control plane' })

    const reviews = await queryApiServer(ctx, (client) => reviewConfigMaps(ctx, client, false))
    await setAsideObjects(ctx, reviews)
    await uploadConfig(ctx, machine.name)

    await queryApiServer(ctx, (client) => correctClusterInfo(ctx, client))
    await recordUpload(ctx)
  },
}
