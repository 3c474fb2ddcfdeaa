import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import { computeCacheKey } from '../../../src/bundle/cache-key.js'
import { runProcess } from '../../../src/machine/process.js'
import { packageFile } from '../../../src/package.js'
import { assembledImages, testCache } from '../images.js'

export type PluginName = 'cilium' | 'flannel'

/** Image references, by archive name. */
const references = {
  cilium: (version) => ({
    cilium: `quay.io/cilium/cilium:v${version}`,
    'operator-generic': `quay.io/cilium/operator-generic:v${version}`,
  }),
  flannel: (version) => ({
    flannel: `ghcr.io/flannel-io/flannel:v${version}`,
    'flannel-cni-plugin': 'ghcr.io/flannel-io/flannel-cni-plugin:v1.10.0-flannel1',
  }),
}

const sysResource = 1n << 24n

/**
 * The chart's capabilities, without SYS_RESOURCE where this computer lacks it. Cilium needs it only
 * on kernels before 5.11.
 */
const readCapabilities = (chart: string) => {
  const boundingSet = BigInt(
    `0x${/^CapBnd:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'utf8'))[1]}`,
  )
  const { capabilities } = parse(readFileSync(join(chart, 'values.yaml'), 'utf8')).securityContext
  const isAvailable = (name: string): boolean =>
    name !== 'SYS_RESOURCE' || (boundingSet & sysResource) !== 0n
  return Object.fromEntries(
    Object.entries(capabilities).map(([container, names]) => [
      container,
      names.filter(isAvailable),
    ]),
  )
}

const valueOverrides = {
  // Envoy is not written in Go, so these clusters have no proxy for layer 7 policies.
  cilium: (chart) => ({
    l7Proxy: false,
    envoy: { enabled: false },
    securityContext: { capabilities: readCapabilities(chart) },
  }),
  flannel: () => ({}),
}

/**
 * A network plugin in the version of its example, with upstream's binaries and chart. `spec` is
 * that of the example, with the path of the chart in place of its repository. The first call on a
 * computer compiles it.
 */
export const ensurePlugin = async (name: PluginName) => {
  const { spec } = parse(readFileSync(packageFile(`examples/${name}.yaml`), 'utf8'))
  const [{ repository, chart, version: chartVersion, values, ...release }] = spec.addons.charts
  const version = chartVersion.replace(/^v/, '')
  const script = packageFile('test/support/plugins/compile.sh')

  const buildDirectory = await testCache.produce(
    `${name}-${version}-${computeCacheKey(readFileSync(script, 'utf8'), process.arch)}`,
    async (out) => {
      await runProcess([script, name, version, out], { timeoutMs: 3_600_000 })
    },
  )

  const directory = await assembledImages(
    'test/support/plugins/make-images.sh',
    name,
    join(buildDirectory, 'root'),
  )

  const path = join(buildDirectory, 'chart')
  const localChart = { ...release, path, values: { ...values, ...valueOverrides[name](path) } }
  return {
    name,
    chart: localChart,
    spec: { ...spec, addons: { charts: [localChart] } },
    images: Object.entries(references[name](version)).map(([file, reference]) => ({
      archive: join(directory, `${file}.tar`),
      reference,
    })),
  }
}

export type Plugin = Awaited<ReturnType<typeof ensurePlugin>>
