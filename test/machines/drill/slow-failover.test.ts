import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
import { openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { loadClusterOrDefault } from '../../../src/operate/access/load.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { packageFile } from '../../../src/package.js'
import { readExampleSpec } from '../../support/drill/drilled.js'
import { assembledImages, imageArchives } from '../../support/images.js'
import { clusters } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'
import { servePowerSwitch } from '../../support/power/switch.js'

// Three nodes with every role, and with the leases and the grace period that Kubernetes has by
// default. Their owner has only a kubeconfig.
const name = 't-slow'
const admin = clusters(name)
const file = admin.file(name, { ...readExampleSpec('three-machines'), timing: 'wide-area' })
const lab = openLab(await loadClusterOrDefault(file, () => {}), admin.state)

const owner = clusters()
const power = servePowerSwitch(lab, owner.cwd)
const kubeconfig = getStateDir(name, 'lab', admin.state).kubeconfig
const probe = ['--probe', 'http://web.default.svc/']

const kubectl = async (args: string) => (await admin.kubectl(file, ...args.split(' '))).out.trim()
const drill = (...args: string[]) =>
  owner.run(['drill', '--kubeconfig', 'shop.yaml', ...probe, ...power.flags, ...args], {
    prefix: buildNsenterPrefix(lab.paths),
  })

inOrder()

beforeAll(async () => {
  const images = {
    'nginx:stable': (await imageArchives()).nginx,
    'debian:13-slim': join(await assembledImages('test/support/power/make-image.sh'), 'perl.tar'),
  }
  for (const [reference, archive] of Object.entries(images)) {
    await admin.ok(['image', 'load', '--file', file, archive, '--name', reference])
  }

  await admin.ok(['up', file])
  await kubectl(`apply -f ${packageFile('examples/application/web.yaml')}`)
  await kubectl('scale deployment/web --replicas 3')
  await kubectl('rollout status deployment/web --timeout=180s')

  const { clusters: entries, users } = parse(readFileSync(kubeconfig, 'utf8'))
  const ca = entries[0].cluster['certificate-authority-data']
  const cluster = { server: 'https://10.99.0.10:6443', 'certificate-authority-data': ca }

  owner.write(
    'shop',
    stringify({
      'current-context': 'shop',
      contexts: [{ name: 'shop', context: { cluster: 'shop', user: users[0].name } }],
      clusters: [{ name: 'shop', cluster }],
      users,
    }),
  )
})

it('passes an application whose lost node also led the controller manager', async () => {
  const { exit, out, err } = await drill(
    '--only',
    'control-plane-power',
    '--yes',
    'shop',
    '-o',
    'json',
  )
  console.log(err)
  expect(exit, err).toBe(0)

  const { faults, applications } = JSON.parse(out)
  const [result] = faults.find(({ id }) => id === 'control-plane-power').applications

  expect(applications).toMatchObject([{ verdict: 'pass' }])
  expect(result).toMatchObject({ hit: true, limitMs: 81_900 })
  expect(result.measured[0].spanMs).toBeGreaterThan(60_000)
})

it('names the node with a replica that takes no other workload down', async () => {
  for (const node of ['m-1', 'm-2']) {
    await kubectl(`run on-${node} --image nginx:stable --overrides {"spec":{"nodeName":"${node}"}}`)
  }
  await kubectl('wait --for condition=Ready pod/on-m-1 pod/on-m-2 --timeout=60s')

  // The prediction counts ready mirror pods, and a kubelet can take over a minute to report them.
  const countMirrorPods = async () =>
    (await kubectl('-n kube-system get pods -l tier=control-plane')).match(/ 1\/1 /g)?.length
  await expect.poll(countMirrorPods, { interval: 5000, timeout: 180_000 }).toBe(12)

  power.calls.length = 0
  const { exit, err } = await drill('--quick')
  console.log(err)

  expect(exit, err).toBe(2)
  expect(err).toContain('To test http://web.default.svc/, it turns off m-3.')
  expect(power.calls).toEqual([])
})
