import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, vi } from 'vitest'
import { stringify } from 'yaml'
import { findHelm } from '../../in-use/helm.js'
import { objects } from '../../steps/support/addons.js'
import type { Setting } from './trial.js'

const patiently = { timeout: 180_000, interval: 2000 }

const namesOf = (trial, ...args) =>
  trial.kubectl('get', ...args, '-o', 'name', '--ignore-not-found')

const add = (spec, fields) => Object.assign(spec, { addons: { ...spec.addons, ...fields } })

/** An image that every node has. */
const imageIn = (trial) =>
  trial.kubectl(
    '-n',
    'quorate-system',
    'get',
    'daemonset',
    'probe',
    '-o',
    'jsonpath={..containers[0].image}',
  )

const metricsServer: Setting = {
  name: 'addons.metricsServer',
  addTo: (spec) => void add(spec, { metricsServer: true }),
  expectOn: async (trial) => {
    const top = () => trial.kubectl('top', 'node', 'w-2', '--no-headers').catch(String)
    await vi.waitFor(async () => expect(await top()).toMatch(/^w-2 +\d+m .* \d+Mi/), patiently)

    const ready = 'jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].nodeName}'

    const nodes = () =>
      trial.kubectl(
        '-n',
        'kube-system',
        'get',
        'endpointslices',
        '-l',
        'kubernetes.io/service-name=metrics-server',
        '-o',
        ready,
      )

    await vi.waitFor(
      async () => expect(new Set((await nodes()).split(' ')).size).toBe(2),
      patiently,
    )
  },
  expectOff: async (trial) => {
    expect(
      await namesOf(
        trial,
        'apiservice/v1beta1.metrics.k8s.io',
        'deployment/metrics-server',
        '-n',
        'kube-system',
      ),
    ).toBe('')
  },
}

const localStorage: Setting = {
  name: 'addons.localStorage',
  addTo: (spec) => void add(spec, { localStorage: true }),
  expectOn: async (trial) => {
    const metadata = { name: 'local-volume', namespace: 'default' }
    const command = ['/agnhost', 'mounttest', '--new_file_0644=/data/written']
    const items = [
      {
        apiVersion: 'v1',
        kind: 'PersistentVolumeClaim',
        metadata,
        spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } },
      },
      {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata,
        spec: {
          restartPolicy: 'Never',
          nodeSelector: { 'kubernetes.io/hostname': 'w-2' },
          tolerations: [{ operator: 'Exists' }],
          securityContext: { runAsUser: 1000 },
          containers: [
            {
              name: 'writer',
              image: await imageIn(trial),
              command,
              volumeMounts: [{ name: 'data', mountPath: '/data' }],
            },
          ],
          volumes: [{ name: 'data', persistentVolumeClaim: { claimName: metadata.name } }],
        },
      },
    ]

    const file = join(trial.cwd, 'local-volume.json')
    writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))
    await trial.kubectl('apply', '-f', file)
    const files = () =>
      trial.ssh('w-2', 'find /opt/local-path-provisioner -mindepth 1 2>/dev/null; true')

    await vi.waitFor(
      async () => expect(await files()).toMatch(/_default_local-volume\/written/),
      patiently,
    )
    await trial.kubectl('delete', '-f', file)
    await vi.waitFor(async () => expect(await files()).not.toContain('local-volume'), patiently)
  },
  expectOff: async (trial) => {
    expect(
      await namesOf(
        trial,
        'storageclass/local-path',
        'deployment/local-path-provisioner',
        '-n',
        'local-path-storage',
      ),
    ).toBe('')
  },
}

/** The manifest has the namespace and a Secret of the chart, and an object of the chart's kind. */
const ownAddons: Setting = {
  name: 'addons.manifests and addons.charts',
  addTo: async (spec, trial) => {
    const labels = { app: 'greeter' }
    const container = {
      name: 'greeter',
      image: await imageIn(trial),
      args: ['pause'],
      envFrom: [{ secretRef: { name: 'own' } }],
    }

    const files = {
      'greeter/Chart.yaml': { apiVersion: 'v2', name: 'greeter', version: '1.0.0' },
      'greeter/crds/widgets.yaml': objects.crd,
      'greeter/templates/secret.yaml': {
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: { name: 'word' },
        stringData: { word: '{{ .Values.word }}' },
      },
      'greeter/templates/deployment.yaml': {
        apiVersion: 'apps/v1',
        kind: 'Deployment',
        metadata: { name: 'greeter' },
        spec: {
          selector: { matchLabels: labels },
          template: { metadata: { labels }, spec: { containers: [container] } },
        },
      },
      'own.yaml': {
        apiVersion: 'v1',
        kind: 'List',
        items: [
          objects.widget('first', 'greeter'),
          objects.namespace('greeter'),
          { ...objects.secret('in-a-manifest'), metadata: { name: 'own', namespace: 'greeter' } },
        ],
      },
    }

    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(trial.cwd, name)), { recursive: true })
      writeFileSync(join(trial.cwd, name), stringify(content))
    }

    Object.assign(trial.env, {
      GREETER_WORD: 'from-the-environment',
      PATH: `${dirname(await findHelm())}:${trial.env.PATH ?? process.env.PATH}`,
    })

    const chart = {
      name: 'greeter',
      namespace: 'greeter',
      path: 'greeter',
      secretValues: { word: { env: 'GREETER_WORD' } },
    }

    add(spec, { manifests: ['own.yaml'], charts: [chart] })
  },
  expectOn: async (trial) => {
    const get = (...args) => trial.kubectl('-n', 'greeter', 'get', ...args)
    await vi.waitFor(
      async () =>
        expect(await get('deployment', 'greeter', '-o', 'jsonpath={.status.readyReplicas}')).toBe(
          '1',
        ),
      patiently,
    )

    expect(atob(await get('secret', 'word', '-o', 'jsonpath={.data.word}'))).toBe(
      'from-the-environment',
    )
    expect(await get('widgets', '-o', 'name')).toContain('first')
    expect(
      spawnSync('grep', [
        '-rlE',
        'from-the-environment|in-a-manifest',
        trial.state,
        '--include=*.json*',
      ]).stdout.toString(),
    ).toBe('')
  },
  expectOff: async (trial) => {
    await vi.waitFor(
      async () => expect(await namesOf(trial, 'namespace/greeter')).toBe(''),
      patiently,
    )

    // helm never deletes the kinds of the directory crds.
    expect(await namesOf(trial, 'crd/widgets.example.com')).not.toBe('')
  },
}

export const settings: Setting[] = [metricsServer, localStorage, ownAddons]
