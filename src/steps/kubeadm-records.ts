// The step in which kubeadm uploads its own ConfigMaps (kubeadm-config, kubelet-config,
// cluster-info) and roles, and in which quorate restores them. `kubeadm upgrade plan` and
// `kubeadm token create` need them, and kubelets renew their certificates with one of the bindings.

import { isDeepStrictEqual } from 'node:util'
import { formatYaml } from '../base/format-yaml.js'
import { sha256 } from '../base/sha256.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { ConfigMap } from '../client/kubernetes-config.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { queryApiServer } from '../drain/access.js'
import { guestScript } from '../machine/guest-script.js'
import { type Cluster, controlPlanes } from '../model/cluster.js'
import { caPath, type FileSpec } from '../model/managed-file.js'
import type { Edit } from '../model/plan.js'
import { problemError } from '../model/problem.js'
import { endpointUrl } from '../render/endpoint.js'
import { kubeadmConfigPath } from '../render/kubeadm.js'
import {
  buildConfigMap,
  clusterInfo,
  type KubeadmConfigMap,
  kubeadmConfig,
  kubeletConfig,
} from '../render/kubeadm-objects.js'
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
import { keepingRoleEdits, kubeadmRecord, observeRoles, restoreRoles } from './kubeadm-roles.js'
import { applyWithRetry } from './server-side-apply.js'
import type { StepWork } from './step.js'

const digestAnnotation = 'quorate.dev/kubeadm-digest'
const clusterInfoPath = '/api/v1/namespaces/kube-public/configmaps/cluster-info'

/** The upload was measured at more than a minute on a control plane with one slow CPU. */
const uploadTimeoutMs = 180_000
const patchOptions = { deadlineMs: 15_000 }

const readValue = (configMap: ConfigMap | undefined, { key }: KubeadmConfigMap): string =>
  configMap?.data?.[key] ?? ''

/** Whether a ConfigMap has lost its content. That is damage, and no edit. */
const isEmptied = (configMap: ConfigMap): boolean =>
  [kubeadmConfig, kubeletConfig].some(
    (map) => map.name === configMap.metadata.name && readValue(configMap, map).trim() === '',
  )

const readClusterInfo = async (client: Pick<KubernetesClient, 'find'>): Promise<string> =>
  readValue(await client.find<ConfigMap>(clusterInfoPath), clusterInfo)

const withEndpoint = (kubeconfig: string, cluster: Cluster): string =>
  kubeconfig.replace(/^( *server: ).*$/m, `$1${endpointUrl(cluster)}`)

const findClusterInfoDifference = async (
  { cluster }: StepContext,
  client: KubernetesClient,
): Promise<string | undefined> => {
  const kubeconfig = await readClusterInfo(client)
  if (kubeconfig.trim() === '') return 'ConfigMap kube-public/cluster-info is missing or empty'

  const isCorrect = withEndpoint(kubeconfig, cluster) === kubeconfig
  return isCorrect ? undefined : 'cluster-info does not name the endpoint'
}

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
    readRecord(client, kubeadmRecord),
  ])

  return configMaps.map((live) => {
    const written =
      record.get(formatObjectName(live)) ??
      adopted?.objects.find((object) => formatObjectName(object) === formatObjectName(live))

    const hasForeignData = listForeignFields(live, ['kubeadm', 'quorate']).some(
      ([root]) => root === 'f:data',
    )
    const isEdited =
      hasForeignData && !isEmptied(live) && !isDeepStrictEqual(written?.data, live.data)
    const lines = written ? diffObjects({ ...live, data: written.data }, live) : []

    return { live, edits: isEdited ? [{ of: formatObjectName(live), lines, kept }] : [] }
  })
}

const listControlPlaneFiles = async (ctx: StepContext): Promise<readonly FileSpec[]> => {
  const [controlPlane] = controlPlanes(ctx.cluster)
  return (controlPlane && (await ctx.desired(controlPlane.name))) ?? []
}

/** Computes a digest of the files whose content kubeadm uploads. */
const computeConfigDigest = async (ctx: StepContext): Promise<string> => {
  const files = await listControlPlaneFiles(ctx)

  // kubeadm also publishes the CA certificate, in the cluster-info ConfigMap.
  const inputs = files.filter(({ path }) => path === kubeadmConfigPath || path === caPath)
  return sha256(inputs.map(({ content }) => String(content)).join('')).slice(0, 32)
}

/**
 * Returns the reason why kubeadm must upload its configuration, or undefined if it is up to date.
 */
const findUploadReason = async (
  ctx: StepContext,
  client: KubernetesClient,
): Promise<string | undefined> => {
  const configMaps = (await readKubeadmConfigMaps(client)).filter((map) => !isEmptied(map))
  const [first, second] = configMaps
  if (!first) return 'kubeadm has no records in this cluster'
  if (!second) {
    const { name } = first.metadata.name === kubeadmConfig.name ? kubeletConfig : kubeadmConfig
    return `ConfigMap kube-system/${name} is missing or empty`
  }

  const isCurrent =
    first.metadata.annotations?.[digestAnnotation] === (await computeConfigDigest(ctx))
  return isCurrent ? undefined : 'recorded with another configuration'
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

/** The kubeconfig of cluster-info, as kubeadm writes it. */
const renderClusterInfo = async (ctx: StepContext): Promise<string> => {
  const ca = (await listControlPlaneFiles(ctx)).find(({ path }) => path === caPath)
  if (!ca) throw problemError('unexpected-step-error', { reason: 'the CA is not known' })

  const cluster = {
    'certificate-authority-data': Buffer.from(ca.content).toString('base64'),
    server: endpointUrl(ctx.cluster),
  }
  const config = { apiVersion: 'v1', kind: 'Config', clusters: [{ cluster, name: '' }] }
  return formatYaml(config, { lineWidth: 0 })
}

/**
 * kubeadm copies the server address from admin.conf, which points to one control plane. New nodes
 * would then depend on that machine.
 */
const correctClusterInfo = async (ctx: StepContext, client: KubernetesClient): Promise<void> => {
  const published = await readClusterInfo(client)
  if (published.trim() === '') {
    await client.apply(buildConfigMap(clusterInfo, await renderClusterInfo(ctx)), patchOptions)
    return
  }

  const kubeconfig = withEndpoint(published, ctx.cluster)
  if (kubeconfig === published) return

  await client.patch(clusterInfoPath, { data: { kubeconfig } }, patchOptions)
}

/** The digest comes last, because it marks the step as done. */
const recordUpload = async (ctx: StepContext): Promise<void> => {
  const configMaps = await queryApiServer(ctx, readKubeadmConfigMaps)
  const record = buildRecordSecret(kubeadmRecord, configMaps)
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

/** Compares the two ConfigMaps that kubeadm uploads together. */
const observeUpload = async (ctx: StepContext, client: KubernetesClient) => {
  const uploadReason = await findUploadReason(ctx, client)
  const reviews = await reviewConfigMaps(ctx, client, !uploadReason && !ctx.overwrite)
  const edits = reviews.flatMap((review) => review.edits)
  const editReason = edits.some(({ kept }) => !kept) ? 'its ConfigMaps were edited' : undefined

  return { reason: uploadReason ?? editReason, reviews, edits }
}

const selectControlPlane = async (ctx: StepContext): Promise<string> => {
  const { host } = await requireApi(ctx)
  const candidates = controlPlanes(ctx.cluster)
  const machine = candidates.find(({ address }) => address === host) ?? candidates[0]
  if (!machine) throw problemError('unexpected-step-error', { reason: 'no control plane' })

  return machine.name
}

/** kubeadm crashes on a ConfigMap without any data, but creates one that is missing. */
const deleteEmptyConfigMaps = async (client: KubernetesClient): Promise<void> => {
  for (const { metadata, data } of await readKubeadmConfigMaps(client)) {
    if (!data) await client.delete(`/api/v1/namespaces/kube-system/configmaps/${metadata.name}`)
  }
}

export const uploadKubeadmConfig: StepWork = {
  observe: (ctx) =>
    observeThroughApi(ctx, async (client) => {
      const [upload, clusterInfoDifference, roles] = await Promise.all([
        observeUpload(ctx, client),
        findClusterInfoDifference(ctx, client),
        observeRoles(ctx, client),
      ])
      const edits = [...upload.edits, ...(roles.edits ?? [])]
      const status = { ...roles, ...(edits.length > 0 ? { edits } : {}) }

      const reason = upload.reason ?? clusterInfoDifference
      return reason ? { ...status, state: 'todo', reason } : status
    }),
  run: async (ctx) => {
    const { reason, reviews } = await queryApiServer(ctx, (client) => observeUpload(ctx, client))
    await setAsideObjects(ctx, reviews)
    const editedRoles = await restoreRoles(ctx)

    if (reason) {
      const machine = await selectControlPlane(ctx)
      await queryApiServer(ctx, deleteEmptyConfigMaps)
      await keepingRoleEdits(ctx, editedRoles, () => uploadConfig(ctx, machine))
    }

    await queryApiServer(ctx, (client) => correctClusterInfo(ctx, client))
    if (reason) await recordUpload(ctx)
  },
}
