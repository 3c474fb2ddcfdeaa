// A cluster on hosts that 0.4.0 has built without a profile gets the new defaults, and only from
// `apply`. Each test needs the one before.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { compileRelease, hasCommit } from '../../releases/support/compile.js'
import { openBareHosts } from '../../support/hosts/bare-hosts.js'
import { machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'
import { startWriter } from '../../support/lab/writer.js'

const name = 't-defaults'
const release = '2d20957a'

const controlPlanes = [1, 2, 3].map((n) =>
  machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'worker', 'balancer']),
)

const machines = [...controlPlanes, machine('w-1', 31, ['worker'])]
const hosts = openBareHosts(name, machines)
const { ok, sh, kubectl, operator, prefix } = hosts

// Without any field for a default, also without that for NetworkPolicies.
const file = operator.write(
  name,
  stringify({
    apiVersion: 'quorate.dev/v1alpha1',
    kind: 'Cluster',
    metadata: { name },
    spec: { endpoint: { address: '10.99.0.10' }, ssh: hosts.ssh, machines },
  }),
)

inOrder()
let earlierBackup = ''

const deployShop = async () => {
  const imagePath = 'jsonpath={.spec.template.spec.containers[0].image}'
  const image = await kubectl('-n', 'quorate-system', 'get', 'daemonset/probe', '-o', imagePath)
  const container = {
    name: 'shop',
    image,
    imagePullPolicy: 'Never',
    args: ['netexec'],
    envFrom: [{ secretRef: { name: 'login' } }],
    readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 5 },
    lifecycle: { preStop: { sleep: { seconds: 5 } } },
  }
  const deployment = {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'shop' },
    spec: {
      replicas: 3,
      selector: { matchLabels: { app: 'shop' } },
      template: {
        metadata: { labels: { app: 'shop' } },
        spec: { terminationGracePeriodSeconds: 6, containers: [container] },
      },
    },
  }

  await kubectl('create', 'secret', 'generic', 'login', '--from-literal=word=sesame')
  await kubectl('apply', '-f', operator.write('shop', JSON.stringify(deployment)))
  await kubectl('expose', 'deployment/shop', '--port=80', '--target-port=8080')
  await kubectl('rollout', 'status', 'deployment/shop', '--timeout=120s')
}

/** Requests the application from w-1, with one retry. Returns a function that ends that. */
const startShopClient = async () => {
  const address = await kubectl('get', 'service/shop', '-o', 'jsonpath={.spec.clusterIP}')
  const request = `curl -sSf -m 5 -o /dev/null http://${address}/hostname`
  const loop = `while sleep 0.2; do if ${request} || { sleep 0.5; ${request}; }; then echo ok; else echo failed; fi; done`
  await sh('w-1', `setsid sh -c '${loop}' > shop 2>&1 < /dev/null & echo $! > shop.pid`)

  return async () => (await sh('w-1', 'kill -- -$(cat shop.pid); cat shop')).trim().split('\n')
}

const etcdctl =
  'etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/apiserver-etcd-client.crt --key /etc/kubernetes/pki/apiserver-etcd-client.key --endpoints https://10.99.0.21:2379'

/** What the machines have, whatever quorate says. */
const readProtections = async () => {
  const { kvs } = JSON.parse(await sh('cp-1', `${etcdctl} get /registry/secrets/ --prefix -w json`))
  const countHosts = async (condition) => {
    const script = `if ${condition}; then echo yes; fi`
    const answers = await Promise.all(controlPlanes.map((host) => sh(host.name, script)))
    return answers.filter((answer) => answer.endsWith('yes\n')).length
  }

  return {
    encrypted: [...new Set(kvs.map(({ value }) => atob(value).startsWith('k8s:enc:')))],
    backups: await countHosts('systemctl start quorate-backup && ls /var/backups/quorate/*.age'),
    fastFailover: await countHosts('systemctl is-active quorate-fast-failover.service'),
  }
}

const before = { encrypted: [false], backups: 0, fastFailover: 0 }
const after = { encrypted: [true], backups: 3, fastFailover: 0 }

const readSecret = async (secret) =>
  atob(await kubectl('get', 'secret', secret, '-o', 'jsonpath={.data.word}'))

beforeAll(async () => {
  expect(hasCommit(release), 'this test needs the history of the repository').toBe(true)

  const main = compileRelease(release, operator.cwd)
  const env = { ...process.env, QUORATE_STATE: operator.state }
  const runRelease = (...args) =>
    execFileSync(prefix[0], [...prefix.slice(1), process.execPath, main, ...args], { env })

  // The network of the hosts has no way out, so both bundles must be in the cache.
  execFileSync(process.execPath, [main, 'bundle', 'build', '--source', 'modules'], { env })
  await hosts.boot()
  runRelease('apply', file)
  await deployShop()

  const output = runRelease('backup', 'create', name, '--to', operator.cwd, '-o', 'json')
  earlierBackup = join(operator.cwd, JSON.parse(output).name)
})

it('check passes, and names what the cluster lacks', async () => {
  const { err } = await ok('check', file)

  expect(err).toMatch(/missing.*encryption of Secrets/)
  expect(err).toMatch(/missing.*backups/)
  expect(await readProtections()).toEqual(before)
})

it('machine replace switches nothing on', async () => {
  await ok('machine', 'replace', 'cp-3', file)
  expect(await readProtections()).toEqual(before)
})

it('recover switches nothing on', async () => {
  const wipeEtcd =
    'systemctl stop kubelet; kill -KILL $(pidof etcd); rm -rf /var/lib/etcd/member; systemctl start kubelet'
  await Promise.all(['cp-2', 'cp-3'].map((host) => sh(host, wipeEtcd)))

  await ok('recover', file, '--yes', name)
  expect(await readProtections()).toEqual(before)
})

it('a plan with a repair leaves the defaults for later', async () => {
  const path = '/etc/haproxy/haproxy.cfg'
  await sh('cp-2', `mv ${path} /root/haproxy.cfg`)
  const { out, err } = await hosts.run('plan', file)
  await sh('cp-2', `mv /root/haproxy.cfg ${path}`)

  expect(err).toMatch(/left for a later run.*encryption of Secrets/)
  expect(out).not.toContain('encryption-provider-config')
})

it('apply switches them on without a request that fails twice, also if it is killed', async () => {
  const { out, err } = await ok('plan', file)
  expect(err).toMatch(/new by default: .*encryption of Secrets/)
  expect(out).toContain('encryption-provider-config')

  const writer = await startWriter(
    {
      kubectl: async (_, ...args) => ({ out: await kubectl(...args) }),
      ssh: (_, host, script) => sh(host, script),
    },
    file,
    '10.99.0.10',
  )
  const stopShopClient = await startShopClient()

  // Killed when one API server writes with the key, and the others only read with it.
  let writesWithKey = false
  const killed = await operator.run(['apply', file, '-o', 'events'], {
    prefix,
    limitMs: 1_200_000,
    onEvent: (event, { pid }) => {
      writesWithKey ||= event.type === 'note' && event.text.includes('now write with it')
      const hasRestarted = event.type === 'step.done' && event.changed
      if (writesWithKey && hasRestarted && event.step.startsWith('control-plane/start/')) {
        process.kill(pid, 'SIGKILL')
      }
    },
  })
  expect([writesWithKey, killed.exit === 0], killed.out.slice(-3000)).toEqual([true, false])

  await kubectl('create', 'secret', 'generic', 'meanwhile', '--from-literal=word=barley')
  await ok('apply', file)

  const [writes, requests] = [await writer.stop(), await stopShopClient()]
  console.log(`${writes.length} writes, and ${requests.length} requests to the application`)
  expect([...writes, ...requests].filter((line) => line.startsWith('failed'))).toEqual([])
  expect(Math.min(writes.length, requests.length)).toBeGreaterThan(100)

  expect(await readProtections()).toEqual(after)
  expect([await readSecret('login'), await readSecret('meanwhile')]).toEqual(['sesame', 'barley'])
  expect(JSON.parse((await ok('apply', file, '-o', 'json')).out).changes).toEqual([])
  expect((await ok('config', 'defaults', file)).out).toContain('timing: fast')
})

it('etcd snapshot names the key that its file needs', async () => {
  const { out } = await ok('etcd', 'snapshot', join(operator.cwd, 'copy.db'), file)
  expect(out).toMatch(/need the key quorate-[0-9a-f]{12},.*encryption-keys\.json/)
})

it('a backup of 0.4.0 still restores, and its Secrets are then encrypted', async () => {
  await ok('restore', earlierBackup, '--yes', name)

  expect(await readSecret('login')).toBe('sesame')
  expect(await readProtections()).toEqual(after)
  await kubectl('rollout', 'status', 'deployment/shop', '--timeout=120s')
  await ok('check', file)
})
