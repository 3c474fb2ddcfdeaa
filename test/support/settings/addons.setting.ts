import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, vi } from 'vitest'
import { stringify } from 'yaml'
import { objects } from '../../features/addons/support/addons.js'
import { findHelm } from '../shop/helm.js'
import type { Setting } from './settings-lab.js'

const waitOptions = { timeout: 180_000, interval: 2000 }

const listNames = (lab, ...args) => lab.kubectl('get', ...args, '-o', 'name', '--ignore-not-found')

const addAddons = (spec, fields) => Object.assign(spec, { addons: { ...spec.addons, ...fields } })

/** An image that every node has. */
const readProbeImage = (lab) =>
  lab.kubectl(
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
  addTo: (spec) => void addAddons(spec, { metricsServer: true }),
  expectOn: async (lab) => {
    const top = () => lab.kubectl('top', 'node', 'w-2', '--no-headers').catch(String)
    await vi.waitFor(async () => expect(await top()).toMatch(/^w-2 +\d+m .* \d+Mi/), waitOptions)

    const ready = 'jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].nodeName}'

    const listReadyNodes = () =>
      lab.kubectl(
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
      async () => expect(new Set((await listReadyNodes()).split(' ')).size).toBe(2),
      waitOptions,
    )
  },
  expectOff: async (lab) => {
    expect(
      await listNames(
        lab,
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
  addTo: (spec) => void addAddons(spec, { localStorage: true }),
  expectOn: async (lab) => {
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
              image: await readProbeImage(lab),
              command,
              volumeMounts: [{ name: 'data', mountPath: '/data' }],
            },
          ],
          volumes: [{ name: 'data', persistentVolumeClaim: { claimName: metadata.name } }],
        },
      },
    ]

    const file = join(lab.cwd, 'local-volume.json')
    writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))
    await lab.kubectl('apply', '-f', file)
    const listVolumeFiles = () =>
      lab.ssh('w-2', 'find /opt/local-path-provisioner -mindepth 1 2>/dev/null; true')

    await vi.waitFor(
      async () => expect(await listVolumeFiles()).toMatch(/_default_local-volume\/written/),
      waitOptions,
    )
    const claimName = ['pvc', metadata.name, '-o', 'jsonpath={.spec.volumeName}']
    const volume = await lab.kubectl('get', ...claimName)
    await lab.kubectl('delete', '-f', file)
    expect(await listVolumeFiles()).toContain('written')

    const policy = '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'
    await lab.kubectl('patch', 'pv', volume, '-p', policy)
    await vi.waitFor(
      async () => expect(await listVolumeFiles()).not.toContain('local-volume'),
      waitOptions,
    )
  },
  expectOff: async (lab) => {
    expect(
      await listNames(
        lab,
        'storageclass/local-path',
        'deployment/local-path-provisioner',
        '-n',
        'local-path-storage',
      ),
    ).toBe('')
  },
}

/** The manifest has the namespace and a Secret of the chart, and an object of the chart's kind. */
const userAddons: Setting = {
  name: 'addons.manifests and addons.charts',
  addTo: async (spec, lab) => {
    const labels = { app: 'greeter' }
    const container = {
      name: 'greeter',
      image: await readProbeImage(lab),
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
      mkdirSync(dirname(join(lab.cwd, name)), { recursive: true })
      writeFileSync(join(lab.cwd, name), stringify(content))
    }

    Object.assign(lab.env, {
      GREETER_WORD: 'from-the-environment',
      PATH: `${dirname(await findHelm())}:${lab.env.PATH ?? process.env.PATH}`,
    })

    const chart = {
      name: 'greeter',
      namespace: 'greeter',
      path: 'greeter',
      secretValues: { word: { env: 'GREETER_WORD' } },
    }

    addAddons(spec, { manifests: ['own.yaml'], charts: [chart] })
  },
  expectOn: async (lab) => {
    const get = (...args) => lab.kubectl('-n', 'greeter', 'get', ...args)
    await vi.waitFor(
      async () =>
        expect(await get('deployment', 'greeter', '-o', 'jsonpath={.status.readyReplicas}')).toBe(
          '1',
        ),
      waitOptions,
    )

    expect(atob(await get('secret', 'word', '-o', 'jsonpath={.data.word}'))).toBe(
      'from-the-environment',
    )
    expect(await get('widgets', '-o', 'name')).toContain('first')
    expect(
      spawnSync('grep', [
        '-rlE',
        'from-the-environment|in-a-manifest',
        lab.state,
        '--include=*.json*',
      ]).stdout.toString(),
    ).toBe('')
  },
  expectOff: async (lab) => {
    await vi.waitFor(
      async () => expect(await listNames(lab, 'namespace/greeter')).toBe(''),
      waitOptions,
    )

    // helm never deletes the CRDs in a chart's crds directory.
    expect(await listNames(lab, 'crd/widgets.example.com')).not.toBe('')
  },
}

export const settings: Setting[] = [metricsServer, localStorage, userAddons]
