import { z } from 'zod'
import {
  localFileOrDirectory,
  localPath,
  secret,
  secretFile,
  text,
  upstreamConfig,
} from '../../model/settings/field-types.js'

export const addonDefaults = { namespace: 'default', timeoutSeconds: 300 } as const

const dnsLabel = (
  description: string,
  maxLength: number,
  extraMeta: Record<string, unknown> = {},
): z.ZodString =>
  z
    .string()
    .regex(
      new RegExp(`^[a-z0-9]([-a-z0-9]{0,${maxLength - 2}}[a-z0-9])?$`),
      `at most ${maxLength} lower-case letters, digits and inner hyphens`,
    )
    .meta({ description, ...extraMeta })

/**
 * A chart URL must not contain credentials, because it is recorded and passed to helm as an
 * argument.
 */
const chart = z
  .strictObject({
    name: dnsLabel('Name of the release.', 53),
    namespace: dnsLabel('Namespace of the release. It is created if it is missing.', 63, {
      default: addonDefaults.namespace,
    }).optional(),
    chart: z
      .string()
      .regex(
        /^(oci:\/\/[^\s/@]+\/\S+|\w[\w.-]*(\/\w[\w.-]*)?)$/,
        'NAME, REPO/NAME or oci://HOST/PATH without a login; for a directory, use path',
      )
      .meta({
        description:
          'The name of the chart in `repository`, REPO/NAME of `helm repo add`, or an oci:// address.',
      })
      .optional(),
    repository: z
      .string()
      .regex(/^https?:\/\/[^\s/@]+(\/\S*)?$/, 'an http:// or https:// address without a login')
      .meta({ description: 'Address of the chart repository.' })
      .optional(),
    version: text('Exact version of `chart`.').optional(),
    path: localFileOrDirectory(
      'Directory or archive of a chart, relative to this file, instead of `chart`.',
    ).optional(),
    valuesFiles: z
      .array(secretFile('A file of values, relative to this file.'))
      .meta({ description: 'Files of values. Their content is neither recorded nor shown.' })
      .optional(),
    values: upstreamConfig(
      'Values that are not secret. They replace those of `valuesFiles`.',
    ).optional(),
    secretValues: z
      .record(
        z.string().regex(/^[^.]+(\.[^.]+)*$/, 'names of values, joined by dots'),
        secret('Where the value comes from.'),
      )
      .meta({
        description:
          'Values from the environment or from files, such as `auth.password: { env: PASSWORD }`.',
      })
      .optional(),
    wait: z
      .boolean()
      .meta({ description: 'Whether to wait until the release is ready.', default: true })
      .optional(),
  })
  .meta({ description: 'A release of a Helm chart.' })

export type Chart = z.infer<typeof chart>

export const addonSettings = {
  addons: z
    .strictObject({
      metricsServer: z
        .boolean()
        .meta({
          description: 'Installs metrics-server, for kubectl top and autoscalers.',
          default: false,
        })
        .optional(),
      localStorage: z
        .boolean()
        .meta({
          description: 'Installs local-path-provisioner: volumes in directories of the nodes.',
          default: false,
        })
        .optional(),
      volumeReclaimPolicy: z
        .enum(['Retain', 'Delete'])
        .meta({
          description:
            'Whether a volume of `localStorage` keeps its data when its claim is deleted. `Delete` applies only to new volumes.',
          default: 'Retain',
        })
        .optional(),
      networkPolicies: z
        .union([z.boolean(), z.literal('reject')])
        .meta({
          description:
            'With the plugin `routed`, true enforces NetworkPolicies, reject lets the API refuse them, and false ignores them. Absent = true, or reject in a lab whose kernel cannot enforce them; an existing cluster keeps its value.',
        })
        .optional(),
      manifests: z
        .array(localPath('A file of Kubernetes objects, relative to this file.'))
        .meta({
          description: 'Your own manifests. An object that you remove from them is deleted.',
        })
        .optional(),
      charts: z
        .array(chart)
        .meta({ description: 'Helm charts, installed in this order by the helm on this computer.' })
        .optional(),
      timeoutSeconds: z
        .int()
        .min(1)
        .max(3600)
        .meta({
          description:
            'How long to wait until an add-on is ready. Unless it is set, it starts again while the pods of a DaemonSet are replaced or become ready.',
          default: addonDefaults.timeoutSeconds,
        })
        .optional(),
    })
    .meta({
      description:
        'Software that quorate installs in the cluster, and removes when it is no longer in this file.',
    })
    .optional(),
}
