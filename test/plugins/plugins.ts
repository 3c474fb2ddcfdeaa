import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import { computeCacheKey } from '../../src/bundle/cache-key.js'
import { runProcess } from '../../src/machine/process.js'
import { packageFile } from '../../src/package.js'
import { assembledImages, testCache } from '../in-use/images.js'

export type PluginName = 'cilium' | 'flannel'

/** By the name of their archive. */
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
const capabilitiesOf = (chart: string) => {
  const own = BigInt(`0x${/^CapBnd:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'utf8'))[1]}`)
  const { capabilities } = parse(readFileSync(join(chart, 'values.yaml'), 'utf8')).securityContext
  const isThere = (name: string): boolean => name !== 'SYS_RESOURCE' || (own & sysResource) !== 0n
  return Object.fromEntries(
    Object.entries(capabilities).map(([container, names]) => [container, names.filter(isThere)]),
  )
}

const ownValues = {
  // Envoy is no Go program, so these clusters have no proxy for policies of layer 7.
  cilium: (chart) => ({
    l7Proxy: false,
    envoy: { enabled: false },
    securityContext: { capabilities: capabilitiesOf(chart) },
  }),
  flannel: () => ({}),
}

/**
 * A network plugin in the version of its example, with upstream's programs and chart. `spec` is
 * that of the example, with the path of the chart in place of its repository. The first call on a
 * computer compiles it.
 */
export const pluginOf = async (name: PluginName) => {
  const { spec } = parse(readFileSync(packageFile(`examples/${name}.yaml`), 'utf8'))
  const [{ repository, chart, version: named, values, ...release }] = spec.addons.charts
  const version = named.replace(/^v/, '')
  const script = packageFile('test/plugins/compile.sh')

  const compiled = await testCache.produce(
    `${name}-${version}-${computeCacheKey(readFileSync(script, 'utf8'), process.arch)}`,
    async (out) => {
      await runProcess([script, name, version, out], { timeoutMs: 3_600_000 })
    },
  )

  const directory = await assembledImages(
    'test/plugins/make-images.sh',
    name,
    join(compiled, 'root'),
  )

  const path = join(compiled, 'chart')
  const own = { ...release, path, values: { ...values, ...ownValues[name](path) } }
  return {
    name,
    chart: own,
    spec: { ...spec, addons: { charts: [own] } },
    images: Object.entries(references[name](version)).map(([file, reference]) => ({
      archive: join(directory, `${file}.tar`),
      reference,
    })),
  }
}

export type Plugin = Awaited<ReturnType<typeof pluginOf>>
