import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { getJournalPath } from '../../../src/operate/state/state.js'
import { objects } from '../../features/addons/support/addons.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { labImage, labState, machinesOnly } from '../../support/lab/lab-state.js'
import { previewCommand } from '../../support/lab/previewed.js'
import type { CommandExit } from '../../support/lab/quorate.js'
import { findHelm } from '../../support/shop/helm.js'

/**
 * A cluster on three bare Debian hosts, which quorate reaches over SSH, from `apply` to `leave`.
 * Each test needs the one before.
 */
const name = 't-life'

const machines = [1, 2, 3].map((n) =>
  machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'worker', 'balancer']),
)

const { root, clean } = labState(name)
const lab = openLab({ ...machinesOnly(name, 0, '10.99.0.0/24'), machines }, root)
const operator = clusters()

const ssh = { user: 'root', identityFile: lab.paths.identity, knownHostsFile: lab.paths.knownHosts }

const writeClusterFile = (fields: object, fileName: string): string =>
  operator.file(name, { ssh, machines, ...fields }, fileName)

const file = writeClusterFile(
  { addons: { manifests: ['shop.yaml'], charts: [{ name: 'till', path: 'till' }] } },
  'cluster',
)

const withoutAddons = writeClusterFile({}, 'without-addons')
const withoutDns = writeClusterFile({ dns: { enabled: false } }, 'without-dns')

const options = {
  prefix: buildNsenterPrefix(lab.paths),
  env: { PATH: `${dirname(await findHelm())}:${process.env.PATH}` },
}

const run = (...args: string[]): Promise<CommandExit> => operator.run(args, options)
const ok = (...args: string[]): Promise<CommandExit> => operator.ok(args, options)

/** Also tests that the command does only what its dry run shows. */
const okAsPreviewed = async (...args: string[]): Promise<CommandExit> => {
  const expectAsPreviewed = await previewCommand(
    getJournalPath(name, 'hosts', operator.state),
    (previewArgs) => run(...previewArgs),
    args,
  )

  const result = await ok(...args)
  expectAsPreviewed()

  return result
}

const kubectl = async (...args: string[]): Promise<string> =>
  (await ok('kubectl', '--file', name, '--', ...args)).out

const sh = async (host: string, script: string): Promise<string> =>
  (await lab.fleet.machine(host).sh(script)).stdout

/** The names of those objects that exist and are not being deleted. */
const listLiveObjects = async (...args: string[]): Promise<string[]> => {
  const fields =
    'jsonpath={range .items[*]}{.metadata.name}{.metadata.deletionTimestamp}{"\\n"}{end}'
  return (await kubectl('get', ...args, '-o', fields)).split('\n')
}

const expectData = async (): Promise<void> => {
  expect(await listLiveObjects('namespaces')).toContain('shop')
  expect(
    await listLiveObjects('secrets,persistentvolumeclaims,deployments', '--all-namespaces'),
  ).toEqual(
    expect.arrayContaining([
      'by-hand',
      'of-manifest',
      'of-chart',
      'sh.helm.release.v1.till.v1',
      'coredns',
    ]),
  )
}

const hostState = `find /etc /usr/local /opt /var/lib/etcd /var/lib/kubelet -xdev -type f -exec sha256sum {} + 2>/dev/null | sort -k2
nft list ruleset; ip -4 route; ip -4 -brief address; ss -Hltn | awk '{ print $4 }' | sort
pgrep -l 'kube|etcd|containerd|coredns|haproxy|keepalived' || true`

const readHostStates = (): Promise<string[]> =>
  Promise.all(machines.map((host) => sh(host.name, hostState)))

let before: string[]

beforeAll(async () => {
  const buildVolumeClaim = (claimName: string, namespace?: string) => ({
    ...objects.claim(claimName),
    metadata: { name: claimName, namespace },
  })

  const files = {
    'shop.yaml': {
      apiVersion: 'v1',
      kind: 'List',
      items: [objects.namespace('shop'), buildVolumeClaim('of-manifest', 'shop')],
    },
    'till/Chart.yaml': { apiVersion: 'v2', name: 'till', version: '1.0.0' },
    'till/templates/secret.yaml': { ...objects.secret('open'), metadata: { name: 'of-chart' } },
  }

  for (const directory of ['till/templates', 'empty']) {
    mkdirSync(join(operator.cwd, directory), { recursive: true })
  }
  for (const [path, content] of Object.entries(files)) {
    writeFileSync(join(operator.cwd, path), stringify(content))
  }

  const empty = join(operator.cwd, 'empty')
  const bare = { ...(await labImage()), layer: empty, containerd: empty, digest: 'nothing' }
  await lab.prepare(undefined, { pulls: false })
  await Promise.all(machines.map((host) => lab.boot(host.name, bare)))
  before = await readHostStates()
})

afterAll(async () => {
  await lab.fleet.close()
  await clean()
})

it('apply builds the cluster with its add-ons, and has nothing to do the second time', async () => {
  await ok('apply', file)
  await kubectl('--namespace', 'shop', 'create', 'secret', 'generic', 'by-hand')
  await expectData()
  expect(JSON.parse((await ok('apply', file, '-o', 'json')).out)).toMatchObject({
    alreadyUp: true,
    changes: [],
  })
})

it('recover continues with the data of the last member, and leaves the add-ons alone', async () => {
  const wipeEtcd =
    'systemctl stop kubelet; kill -KILL $(pidof etcd); rm -rf /var/lib/etcd/member; systemctl start kubelet'
  await Promise.all(['cp-2', 'cp-3'].map((host) => sh(host, wipeEtcd)))
  expect((await run('recover', file)).err).toContain(problemCodes['name-not-confirmed'])

  const { err } = await okAsPreviewed('recover', withoutAddons, '--yes', name)
  await expectData()
  expect(err).toMatch(/differ from the files.*Namespace shop.*Release \S+\/till.*quorate apply/s)
})

it('restore brings back the add-ons that were removed by mistake, and the next apply asks before it deletes them', async () => {
  const backup = JSON.parse(
    (await ok('backup', 'create', name, '--to', operator.cwd, '-o', 'json')).out,
  )
  await okAsPreviewed('apply', withoutDns, '--accept-loss')

  expect(await listLiveObjects('namespaces')).not.toContain('shop')
  await expect
    .poll(() => listLiveObjects('secrets,deployments', '--all-namespaces'))
    .not.toContainEqual(expect.stringMatching(/of-chart|coredns/))

  const { err } = await okAsPreviewed('restore', join(operator.cwd, backup.name), '--yes', name)
  await expectData()
  expect(err).toMatch(
    /differ from the files.*CoreDNS.*Namespace shop.*Release \S+\/till.*quorate apply/s,
  )

  const refused = await run('apply', withoutAddons)
  expect([refused.exit, refused.err]).toEqual([
    1,
    expect.stringContaining(problemCodes['addon-removal-loses']),
  ])

  // With the mistake corrected, the restored add-ons need no change.
  const { changes } = JSON.parse((await ok('apply', file, '-o', 'json')).out) as {
    changes: { step: string }[]
  }
  expect(changes.filter(({ step }) => step.startsWith('addons/'))).toEqual([])
  await expectData()

  await ok('check', file)
})

it('leave restores the hosts to their original state', async () => {
  const { out } = await okAsPreviewed('leave', file, '--yes', name, '-o', 'json')
  expect(JSON.parse(out)).toMatchObject({ removed: ['cp-1', 'cp-2', 'cp-3'] })
  expect(await readHostStates()).toEqual(before)
})
