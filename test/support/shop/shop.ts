import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, vi } from 'vitest'
import { runProcess } from '../../../src/machine/process.js'
import { packageFile } from '../../../src/package.js'
import { startRegistry } from '../../image/support/registry.js'
import { imageArchives, installPackages } from '../images.js'
import { clusters } from '../lab/clusters.js'
import { findHelm } from './helm.js'

/** Addresses of the application, for `--probe`. */
export const probes = { web: 'http://web.shop.svc:80/', db: 'tcp://db.shop.svc:5432' }

/** As in chart/values.yaml. */
const database = { node: 'w-3', directory: '/var/lib/shop' }

const zones = ['a', 'b', 'c']

const buildMachines = (kind: string, first: number, roles: string[]) =>
  zones.map((zone, i) => ({
    name: `${kind}-${i + 1}`,
    address: `10.99.0.${first + i}`,
    zone,
    roles,
  }))

const retryOptions = { timeout: 180_000, interval: 1000 }
const splitLines = (text: string): string[] => text.split('\n').filter(Boolean)

/**
 * A cluster in use, for a test file: three control planes, three workers, and the chart in this
 * directory. `spec` replaces fields of the cluster file. Call `up` first. The cluster is removed at
 * the end of the file. Also returns all functions of `clusters`.
 *
 * In the namespace `shop`, w-1 and w-2 run nginx and an admission webhook for the CRD `Product`.
 * w-3 is tainted. It runs PostgreSQL on a local volume, and a writer that inserts a row every
 * second for as long as the cluster exists.
 */
export const clusterInUse = (name: string, spec: Record<string, unknown> = {}) => {
  const lab = clusters(name)
  const file = lab.file(name, {
    machines: [
      ...buildMachines('cp', 21, ['control-plane', 'etcd', 'balancer']),
      ...buildMachines('w', 31, ['worker']),
    ],
    ...spec,
  })

  let registry: Awaited<ReturnType<typeof startRegistry>> | undefined
  afterAll(() => registry?.stop())

  const buildKubectlArgs = (...args: string[]): string[] => [
    'kubectl',
    '--file',
    file,
    '--',
    '--namespace',
    'shop',
    ...args,
  ]

  /** Runs kubectl in the namespace of the application, and returns its output. */
  const shop = async (...args: string[]): Promise<string> =>
    (await lab.kubectl(file, '--namespace', 'shop', ...args)).out

  const helm = async (...args: string[]): Promise<string> => {
    const kubeconfig = join(lab.cwd, 'kubeconfig')
    writeFileSync(kubeconfig, await shop('config', 'view', '--raw'), { mode: 0o600 })

    const home = ['CACHE', 'CONFIG', 'DATA'].map(
      (kind) => `HELM_${kind}_HOME=${join(lab.cwd, 'helm')}`,
    )
    const argv = [await findHelm(), '--kubeconfig', kubeconfig, '--namespace', 'shop', ...args]

    return (await runProcess(['env', ...home, ...argv], { timeoutMs: 360_000 })).stdout
  }

  /** Arguments of kubectl that create a product. */
  const product = (productName: string, price: number): string[] => {
    const object = {
      apiVersion: 'shop.example/v1',
      kind: 'Product',
      metadata: { name: productName },
      spec: { price },
    }

    return ['create', '--filename', lab.write(`product-${productName}`, JSON.stringify(object))]
  }

  /** The rows that the database has acknowledged to the writer, since the installation. */
  const acknowledgedRows = async (): Promise<string[]> =>
    splitLines(await lab.ssh(file, database.node, `cat ${database.directory}/notes/acknowledged`))

  const sql = (statement: string): Promise<string> =>
    shop('exec', 'db-0', '--', 'psql', '-Atc', statement)

  /**
   * Waits until the database acknowledges a new row. Then returns the acknowledged rows that it
   * does not have.
   */
  const lostRows = async (): Promise<string[]> => {
    const { length } = await vi.waitFor(acknowledgedRows, retryOptions)
    await vi.waitFor(
      async () =>
        expect((await acknowledgedRows()).length, 'acknowledged rows').toBeGreaterThan(length),
      retryOptions,
    )

    const acknowledged = await acknowledgedRows()
    const stored = new Set(splitLines(await sql('select id from orders')))
    return acknowledged.filter((id) => !stored.has(id))
  }

  const expectReplicasReady = async (): Promise<void> => {
    const template = '{range .items[*]}{.metadata.name}={.status.readyReplicas} {end}'
    expect(await shop('get', 'deployments,statefulsets', '-o', `jsonpath=${template}`)).toBe(
      'web=2 webhook=2 writer=1 db=1 ',
    )
  }

  /**
   * Fails unless all parts of the application work and no acknowledged row is lost. It waits for
   * pods, but each request has one try.
   */
  const expectWorking = async (): Promise<void> => {
    await vi.waitFor(expectReplicasReady, retryOptions)
    expect(await lostRows()).toEqual([])
    expect(await shop('exec', 'db-0', '--', 'timeout', '10', 'wget', '-qO-', probes.web)).toContain(
      'Welcome to nginx',
    )
    expect(await shop('get', 'product', 'tea', '-o', 'jsonpath={.spec.price}')).toBe('3')

    await shop(...product('coffee', 4), '--dry-run=server')
    expect((await lab.run(buildKubectlArgs(...product('gift', 0)))).err).toContain(
      'denied the request: the price must be positive',
    )
  }

  /**
   * Builds the cluster and installs the application with helm, from a registry on this computer.
   */
  const up = async (): Promise<void> => {
    await findHelm()
    await installPackages('docker-registry', 'skopeo')
    registry = await startRegistry(lab.cwd)
    for (const [imageName, archive] of Object.entries(await imageArchives())) {
      await registry.push(archive, `${imageName}:1`)
    }
    await lab.ok(['up', file])
    await shop('taint', 'node', database.node, 'dedicated=db:NoSchedule')

    await lab.ssh(
      file,
      database.node,
      `install -d -o 999 -g 999 ${database.directory}/volume ${database.directory}/notes`,
    )

    await helm(
      'install',
      'shop',
      packageFile('test/support/shop/chart'),
      '--create-namespace',
      '--set',
      `registry=${registry.host}`,
    )

    await vi.waitFor(expectReplicasReady, retryOptions)
    // The API servers reach the webhook a moment after its pods are ready.
    await vi.waitFor(() => shop(...product('tea', 3)), retryOptions)
  }

  /** The reference of `nginx` or `postgres` in the registry, after `up`. */
  const image = (imageName: string): string => `${registry?.host}/${imageName}:1`

  return {
    ...lab,
    file,
    up,
    image,
    shop,
    helm,
    product,
    sql,
    acknowledgedRows,
    lostRows,
    expectWorking,
  }
}
