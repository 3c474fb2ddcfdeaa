import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { waitForPods } from '../../support/kubeadm/build.js'
import { ownersCluster, waitOptions } from '../../support/kubeadm/owner.js'
import { bundled } from '../../support/kubeadm/releases.js'

/** A kubeadm cluster with what years of use leave behind. Each test needs the one before. */
const { start, ok, expectUndisturbed, ...cluster } = ownersCluster('pair', 't-years-old', bundled)
const file = 'shop.yaml'

const expire = (from: string, key: string, to: string) =>
  `openssl x509 -in ${from} -signkey ${key} -days 0 -out ended && mv ended ${to}`

const readKubeletConfig = async (node: string) =>
  JSON.parse(await cluster.kubectl(`get --raw /api/v1/nodes/${node}/proxy/configz`)).kubeletconfig

const readEventBursts = () =>
  Promise.all(['cp-1', 'w-1'].map(async (node) => (await readKubeletConfig(node)).eventBurst))

const hashUserFiles = () =>
  cluster.sh(
    'cp-1',
    'cd /etc/kubernetes; sha256sum super-admin.conf pki/old/* tmp/*/* /etc/default/kubelet',
  )

const fetchEtcdMetrics = () =>
  cluster.sh('w-1', 'curl -sf -m 5 -o /dev/null http://10.99.0.21:2381/metrics')
let before: string

beforeAll(async () => {
  await start()
  await cluster.kubectl(
    `-n kube-system get configmap kube-proxy -o yaml | sed 's/metricsBindAddress: ""/metricsBindAddress: 0.0.0.0:10249/' | kubectl replace -f -`,
  )

  await cluster.sh(
    'w-1',
    `cd /var/lib/kubelet/pki; ${expire('kubelet.crt', 'kubelet.key', 'kubelet.crt')}
    rm /etc/default/kubelet; mkdir -p /etc/systemd/system/kubelet.service.d
    printf '[Service]\\nEnvironment=KUBELET_EXTRA_ARGS=--event-burst=120\\n' > /etc/systemd/system/kubelet.service.d/20-extra.conf
    systemctl daemon-reload; systemctl restart kubelet`,
  )

  await cluster.sh(
    'cp-1',
    `cd /etc/kubernetes; mkdir -p pki/old tmp/kubeadm-backup-etcd-2024; echo data > tmp/kubeadm-backup-etcd-2024/db
    ${expire('pki/apiserver.crt', 'pki/apiserver.key', 'pki/old/apiserver.crt')}
    echo KUBELET_EXTRA_ARGS=--event-burst=120 > /etc/default/kubelet; systemctl restart kubelet
    sed 's#--listen-metrics-urls=.*#&,http://10.99.0.21:2381#' manifests/etcd.yaml > etcd.new; mv etcd.new manifests/etcd.yaml`,
  )

  await vi.waitFor(fetchEtcdMetrics, waitOptions)
  // The controllers exit when their only etcd member restarts.
  const sinceMs = Date.now()
  for (const name of ['kube-scheduler', 'kube-controller-manager']) {
    const readRenewTime = async () =>
      Date.parse(
        await cluster.kubectl(`-n kube-system get lease ${name} -o jsonpath='{.spec.renewTime}'`),
      )

    await vi.waitFor(
      async () => expect(await readRenewTime()).toBeGreaterThan(sinceMs),
      waitOptions,
    )
  }

  await waitForPods(cluster)
  await vi.waitFor(async () => expect(await readEventBursts()).toEqual([120, 120]), waitOptions)
  before = await hashUserFiles()
})

it('passes its checks while it is observed', async () => {
  await ok('adopt', '--observe', 'root@cp-1', '--name', 'shop')
  await ok('check', 'shop')
})

it("is taken over with the user's files and metrics, and then the flags in the cluster file apply", async () => {
  await ok('adopt', 'root@cp-1', '--name', 'shop')
  const path = join(cluster.cwd, file)
  writeFileSync(path, readFileSync(path, 'utf8').replace(/(event-burst: .?)120/, '$1130'))
  await ok('apply', file)
  await ok('check', file)

  expect(await readEventBursts()).toEqual([130, 130])
  expect(await hashUserFiles()).toBe(before)

  await fetchEtcdMetrics()
  await expectUndisturbed()
  expect(JSON.parse(await ok('apply', file, '-o', 'json'))).toMatchObject({
    alreadyUp: true,
    changes: [],
  })
})

it('renews its certificates', async () => {
  await ok('certs', 'renew', file)
  expect(await hashUserFiles()).toBe(before)
  await vi.waitFor(expectUndisturbed, waitOptions)
})

it('goes back to the backup from before the takeover, which has a manual edit', async () => {
  const state = join(cluster.cwd, 'state')
  const backup = readdirSync(state, { recursive: true }).find((path) =>
    /before-takeover.*\.age$/.test(path),
  )
  await cluster.kubectl('-n shop create configmap later')

  const { exit, err } = await cluster.run(['restore', join(state, backup), '--yes', 'shop'])
  // The backup is older than spec.metrics.
  expect([exit, err]).toEqual([
    0,
    expect.stringMatching(/differ from the files.*quorate-metrics.*quorate apply/s),
  ])
  expect(await cluster.kubectl('-n shop get configmaps -o name')).not.toContain('later')
  expect(await cluster.kubectl('-n kube-system get configmap kube-proxy -o yaml')).toContain(
    '0.0.0.0:10249',
  )

  await ok('apply', file)
  await ok('check', file)
})
