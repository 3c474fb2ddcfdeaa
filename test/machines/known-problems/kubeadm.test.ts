import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { parse, stringify } from 'yaml'
import { ensureLabPackages } from '../../../src/bundle/lab-packages.js'
import { writeHostFiles } from '../../support/kubeadm/build.js'
import { ownersCluster } from '../../support/kubeadm/owner.js'
import { bundled } from '../../support/kubeadm/releases.js'
import { started } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'
import { toYamlDocuments, waitOptions } from '../../support/lab/known-problems.js'

const owner = ownersCluster('pair', 't-known-kubeadm', bundled)
const { ok, run, sh, cwd } = owner
const file = join(cwd, 'shop.yaml')

const edit = (change): void => {
  const cluster = parse(readFileSync(file, 'utf8'))
  change(cluster.spec)
  writeFileSync(file, stringify(cluster))
}

const kubectl = (args: string): Promise<string> =>
  sh('cp-1', `kubectl --kubeconfig /etc/kubernetes/admin.conf ${args}`)

const readWorkerProxyField = (field: string) =>
  kubectl(
    `-n kube-system get pods -l k8s-app=kube-proxy --field-selector spec.nodeName=w-1 -o jsonpath='{..${field}}'`,
  )

inOrder()
beforeAll(owner.start)

it('with node-local, the kube-proxy of a node that was left out does not reach the API, until the next apply', async () => {
  await ok('adopt', 'root@cp-1', '--name', 'shop')
  appendFileSync(join(owner.lab.paths.dir, 'hosts'), '10.99.0.21 api.shop.example\n')
  edit((spec) =>
    Object.assign(spec, { balancer: 'external', endpoint: { name: 'api.shop.example' } }),
  )
  await owner.lab.powerOff('w-1')

  await expect.poll(() => kubectl('get node w-1'), waitOptions).toContain('NotReady')

  const { exit, err } = await run(['apply', file])
  await owner.boot()
  expect(exit, err).toBe(5)
  await expect
    .poll(() => sh('w-1', 'tail -qn 1 /var/log/pods/*kube-proxy*/*/*.log || true'), waitOptions)
    .toContain('Waiting for caches')

  const queryService = () => sh('w-1', 'curl -sk -m 10 https://10.32.0.1/livez || true')
  expect(await queryService()).toBe('')

  await ok('apply', file)
  await expect.poll(queryService, waitOptions).toBe('ok')
})

it('an edit of the original audit policy has no effect, and one of the copy beside the cluster file has', async () => {
  const policy = toYamlDocuments({
    apiVersion: 'audit.k8s.io/v1',
    kind: 'Policy',
    rules: [{ level: 'None' }],
  })

  const isLogged = async (podName: string): Promise<boolean> => {
    await kubectl(`get --raw /api/v1/namespaces/shop/pods/${podName}/log || sleep 2`)
    return (
      (await sh('cp-1', `grep -l pods/${podName} /var/log/kubernetes/*audit*.log || true`)) !== ''
    )
  }

  await writeHostFiles(owner, 'cp-1', { '/etc/kubernetes/audit-policy.yaml': policy })
  await sh('cp-1', 'kill -KILL $(pidof kube-apiserver)')
  await vi.waitFor(() => kubectl('get --raw /readyz'), waitOptions)
  expect(await isLogged('first')).toBe(true)

  const copy = readdirSync(join(cwd, 'shop-files'), { recursive: true }).find((path) =>
    /audit.*yaml$/.test(path),
  )
  writeFileSync(join(cwd, 'shop-files', copy), policy)
  await ok('apply', file)

  expect(await isLogged('second')).toBe(false)
})

it('nothing tests that nodes can pull the image of a kept kube-proxy', async () => {
  const previous = parse(readFileSync(file, 'utf8')).spec.keep.kubeProxy.image
  const image = previous.replace('registry.k8s.io', '127.0.0.1:1')
  edit((spec) => Object.assign(spec.keep.kubeProxy, { image }))
  await owner.killedAt(['apply', file], started('claims/hold'))

  await expect
    .poll(() => kubectl('-n kube-system get pods -l k8s-app=kube-proxy'), waitOptions)
    .toMatch(/ErrImagePull|ImagePullBackOff/)

  for (const node of ['cp-1', 'w-1']) {
    await sh(node, `ctr -n k8s.io images tag ${previous} ${image}`)
  }
  await ok('apply', file)
  expect(await readWorkerProxyField('ready')).toBe('true')
})

it("the first upgrade lets pod traffic bypass the user's rules in the forward hook, but not those in prerouting", async () => {
  const rule = (hook: string, port: number) =>
    `nft 'add table inet owner; add chain inet owner ${hook} { type filter hook ${hook} priority 0; }
    add rule inet owner ${hook} ip saddr 192.168.0.0/16 ip daddr 10.99.0.21 tcp dport ${port} drop'`

  await sh('w-1', `${rule('forward', 22)}; ${rule('prerouting', 10250)}`)

  const canConnect = async (port: number): Promise<boolean> =>
    (
      await kubectl(
        `-n shop exec deployment/web -- curl -v -m 2 http://10.99.0.21:${port} 2>&1 || true`,
      )
    ).includes('Connected to')

  const probePorts = async () => [
    await canConnect(6443),
    await canConnect(22),
    await canConnect(10250),
  ]
  const before = await probePorts()
  await ok('upgrade', file, '--to', bundled.version, '--accept-loss')
  await kubectl('-n shop rollout status deployment/web --timeout=120s')

  expect([before, await probePorts()]).toEqual([
    [true, false, false],
    [true, true, false],
  ])
})

it('needrestart leaves the proxy with its previous libraries, until a reboot', async () => {
  const packages = await ensureLabPackages(
    'bookworm',
    { names: ['needrestart'] },
    { emit: () => undefined },
  )

  await owner.lab.fleet.machine('cp-1').upload(packages, '/srv/packages.tar')
  await sh(
    'cp-1',
    `mkdir /srv/needrestart; tar -xf /srv/packages.tar -C /srv/needrestart; echo 'deb [trusted=yes] file:/srv/needrestart ./' > /etc/apt/sources.list
    apt-get update -qq; NEEDRESTART_SUSPEND=1 apt-get install -y -qq --no-install-recommends needrestart
    library=$(realpath /usr/lib/*/libcrypto.so.3); cp $library $library.new; mv $library.new $library`,
  )

  const isOutdated = async (unit: string) =>
    (await sh('cp-1', `cat /proc/$(systemctl show -P MainPID ${unit})/maps`)).includes(
      'libcrypto.so.3 (deleted)',
    )

  expect([await isOutdated('haproxy'), await isOutdated('ssh')]).toEqual([true, true])

  await sh('cp-1', 'needrestart -l -r a')
  expect([await isOutdated('haproxy'), await isOutdated('ssh')]).toEqual([true, false])

  await owner.withRestarts(ok('machine', 'reboot', 'cp-1', file, '--force'))
  expect(await isOutdated('haproxy')).toBe(false)
})

it('rotate-ca refuses a static pod with super-admin.conf; it waits for the restart of one with admin.conf', async () => {
  const withKubeconfig = (name: string) => {
    const spec = {
      hostNetwork: true,
      terminationGracePeriodSeconds: 1,
      containers: [
        {
          name: 'vip',
          image: 'registry.example/podnet:1.0',
          command: ['sleep', 'infinity'],
          volumeMounts: [{ name: 'conf', mountPath: '/conf' }],
        },
      ],
      volumes: [{ name: 'conf', hostPath: { path: `/etc/kubernetes/${name}.conf` } }],
    }

    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name, namespace: 'kube-system' },
      spec,
    }

    return writeHostFiles(owner, 'cp-1', { '/etc/kubernetes/manifests/vip.yaml': stringify(pod) })
  }

  const rotate = ['certs', 'rotate-ca', file, '--only', 'kubernetes', '--yes', 'shop']
  await withKubeconfig('super-admin')
  expect((await run(rotate)).err).toMatch(/Q4160.*vip\.yaml/s)

  await withKubeconfig('admin')
  const queryFromPod = () =>
    kubectl('-n kube-system exec admin-cp-1 -- kubectl --kubeconfig /conf get namespaces')

  await vi.waitFor(queryFromPod, waitOptions)
  const { err } = await run(rotate)
  const pid = /Q4162.*?process (\d+) \(sleep\)/s.exec(err.replace(/\s+/g, ' '))?.[1]
  expect(pid, err).toBeDefined()
  await queryFromPod()

  await sh('cp-1', `kill -KILL ${pid}`)
  await vi.waitFor(queryFromPod, waitOptions)
  await ok(...rotate)
  await expect(
    sh('cp-1', 'kubectl --kubeconfig /etc/kubernetes/super-admin.conf get namespaces'),
  ).rejects.toThrow()
  await queryFromPod()
})
