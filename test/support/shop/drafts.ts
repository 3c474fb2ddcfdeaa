import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pauseImage } from '../../../src/render/containerd.js'

export const extras = 'extras'

const buildObject = (apiVersion: string, kind: string, name: string, fields: object) => ({
  apiVersion,
  kind,
  metadata: { name, namespace: extras },
  ...fields,
})

const configMap = (name: string, text: string) =>
  buildObject('v1', 'ConfigMap', name, { data: { text } })

const deployment = (app: string, replicas: number) =>
  buildObject('apps/v1', 'Deployment', app, {
    spec: {
      replicas,
      selector: { matchLabels: { app } },
      template: {
        metadata: { labels: { app } },
        spec: { containers: [{ name: app, image: pauseImage, imagePullPolicy: 'Never' }] },
      },
    },
  })

/** The YAML documents of a file, by name. */
type Documents = Record<string, object | string | undefined>

/** An unfinished edit. `up` succeeds with it only if it `isValid`. */
export interface Draft {
  about: string
  isValid: boolean
  manifest?: Documents
  chart?: Documents
}

export const finished: Draft = { about: 'no edit', isValid: true }

export const drafts: readonly Draft[] = [
  {
    about: 'other values',
    isValid: true,
    manifest: { prices: configMap('prices', 'draft') },
    chart: { greeting: configMap('greeting', 'draft') },
  },
  {
    about: 'workloads that are commented out',
    isValid: true,
    manifest: { sign: undefined },
    chart: { till: undefined },
  },
  {
    about: 'objects that have changed places',
    isValid: true,
    manifest: { prices: undefined, greeting: configMap('greeting', 'final') },
    chart: { greeting: undefined, prices: configMap('prices', 'final') },
  },
  {
    about: 'a custom resource that is commented out',
    isValid: false,
    manifest: { data: undefined },
  },
  {
    about: 'a replacement that the API rejects',
    isValid: false,
    manifest: { sign: deployment('new-sign', -1) },
  },
  { about: 'half of a template', isValid: false, chart: { half: 'kind: {{ .Values.' } },
]

/**
 * A manifest and a chart in `directory`. The manifest has the custom resource `data`, and each
 * workload has `replicas`.
 */
export const addonFiles = (directory: string, data: object, replicas: number) => {
  const [manifest, chart] = [join(directory, 'extras.yaml'), join(directory, 'till')]
  const template = join(chart, 'templates/all.yaml')

  const save = (path: string, documents: Documents): void => {
    const texts = Object.values(documents).map((document) =>
      typeof document === 'object' ? JSON.stringify(document) : document,
    )
    writeFileSync(path, texts.map((text) => (text ? `---\n${text}\n` : '')).join(''))
  }

  const write = (draft: Draft): void => {
    mkdirSync(join(chart, 'templates'), { recursive: true })
    writeFileSync(
      join(chart, 'Chart.yaml'),
      JSON.stringify({ apiVersion: 'v2', name: 'till', version: '1.0.0' }),
    )

    const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: extras } }
    save(manifest, {
      namespace,
      data,
      prices: configMap('prices', 'final'),
      sign: deployment('sign', replicas),
      ...draft.manifest,
    })

    save(template, {
      greeting: configMap('greeting', 'final'),
      till: deployment('till', replicas),
      ...draft.chart,
    })
  }

  return {
    addons: { manifests: [manifest], charts: [{ name: 'till', namespace: extras, path: chart }] },
    paths: [manifest, template],
    write,
  }
}
