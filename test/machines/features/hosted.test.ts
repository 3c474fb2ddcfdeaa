import { execFileSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { defaults } from '../../../src/config/defaults.js'
import { knownVersions } from '../../../src/config/versions.js'
import type { DrillReport } from '../../../src/drill/report/drill-report.js'
import { labPaths } from '../../../src/lab/paths.js'
import type { CheckResult } from '../../../src/model/check.js'
import type { Event } from '../../../src/model/event.js'
import type { UpgradeResult } from '../../../src/operate/commands/upgrade.js'
import { generateCa, issueLeaf } from '../../../src/pki/issue.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { expectFaultsVerified } from '../../support/drill/verified-faults.js'
import { clusters, ids, machine } from '../../support/lab/clusters.js'
import { findLabLeftovers } from '../../support/lab/traces.js'
import { startWriter } from '../../support/lab/writer.js'

const [hostName, guestName] = ['t-host', 't-guest'] as const
const { state, cwd, file, run, ok, settled, killedAt, kubectl, ssh } = clusters(guestName, hostName)

// The hosted cluster starts with the previous version, so that all other tests run after its
// upgrade.
const [from, to] = [knownVersions.at(-2) ?? '', defaults.kubernetesVersion]

const host = file(hostName, {
  endpoint: { address: '10.99.0.10' },
  // A port outside of Kubernetes' default range, with the required setting.
  network: { nodePortRange: '8100-9999' },
  machines: [1, 2, 3].map((n) =>
    machine(`m-${n}`, 20 + n, ['control-plane', 'etcd', 'worker', 'balancer']),
  ),
})

const guest = file(guestName, {
  kubernetesVersion: from,
  endpoint: { address: '10.99.0.40' },
  controlPlane: {
    hosted: { cluster: `${hostName}.yaml`, service: { type: 'NodePort', port: 8188 } },
  },
  network: { podSubnet: '10.245.0.0/16', serviceSubnet: '10.97.0.0/16' },
  machines: [
    ...[1, 2, 3].map((n) => machine(`e-${n}`, 40 + n, ['etcd'])),
    ...[1, 2].map((n) => machine(`g-${n}`, 50 + n, ['worker'])),
  ],
})

const parseCheckIds = (text: string): string[] =>
  ids((JSON.parse(text) as { checks: CheckResult[] }).checks)

/** A webhook that rejects all config maps of one namespace. */
const writeWebhookManifest = async (): Promise<string> => {
  const ca = await generateCa('hook', Date.now())
  const names = ['hook.default.svc']
  const pair = await issueLeaf({ commonName: 'hook', usages: ['server'], names }, ca, Date.now())
  const toBase64 = (text: string): string => Buffer.from(text).toString('base64')
  const labels = { app: 'hook' }
  const tls = '/etc/hook'

  const objects = [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'hooked' } },
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'hook' },
      data: { crt: toBase64(pair.cert), key: toBase64(pair.key) },
    },
    {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'hook', labels },
      spec: {
        containers: [
          {
            name: 'hook',
            image: agnhostImage(defaults),
            imagePullPolicy: 'IfNotPresent',
            args: [
              'webhook',
              '--port=8443',
              `--tls-cert-file=${tls}/crt`,
              `--tls-private-key-file=${tls}/key`,
            ],
            readinessProbe: {
              httpGet: { path: '/readyz', port: 8443, scheme: 'HTTPS' },
              periodSeconds: 1,
            },
            volumeMounts: [{ name: 'tls', mountPath: tls }],
          },
        ],
        volumes: [{ name: 'tls', secret: { secretName: 'hook' } }],
      },
    },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'hook' },
      spec: { selector: labels, ports: [{ port: 443, targetPort: 8443 }] },
    },
    {
      apiVersion: 'admissionregistration.k8s.io/v1',
      kind: 'ValidatingWebhookConfiguration',
      metadata: { name: 'hook' },
      webhooks: [
        {
          name: 'hook.quorate.dev',
          admissionReviewVersions: ['v1'],
          sideEffects: 'None',
          failurePolicy: 'Fail',
          timeoutSeconds: 5,
          clientConfig: {
            service: { name: 'hook', namespace: 'default', path: '/always-deny', port: 443 },
            caBundle: toBase64(ca.cert),
          },
          rules: [
            {
              apiGroups: [''],
              apiVersions: ['v1'],
              operations: ['CREATE'],
              resources: ['configmaps'],
            },
          ],
          namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'hooked' } },
        },
      ],
    },
  ]

  const path = join(cwd, 'hook.yaml')
  writeFileSync(path, objects.map((object) => stringify(object)).join('---\n'))
  return path
}

/**
 * Requests a public resource ten times a second, on the same path as the node's own clients.
 * Returns the longest time without a successful response in ms, and the failed requests with curl's
 * exit status.
 */
const measureRequests = async (
  node: string,
  seconds: number,
  work: () => Promise<void>,
): Promise<{ gap: number; failed: string[] }> => {
  const script = `cat > /root/ask <<'END'
while :; do
  curl -s -o /dev/null --max-time 1 --cacert /etc/kubernetes/pki/ca.crt -w '%{http_code}/%{exitcode} ' https://127.0.0.1:7443/version; date +%s%3N
  sleep 0.1
done
END
systemd-run --quiet --unit=ask --property=StandardOutput=file:/root/asked sh /root/ask`

  await ssh(guest, node, script)
  await sleep(1500)
  await work()
  await sleep(seconds * 1000)

  const text = await ssh(guest, node, 'systemctl stop ask; cat /root/asked; rm -f /root/ask*')
  const successTimes = text
    .split('\n')
    .filter((line) => line.startsWith('200/'))
    .map((line) => Number(line.split(' ')[1]))

  expect(successTimes.length).toBeGreaterThan(seconds)

  // The end counts as a failed request, so that a permanent outage is detected.
  const end = Number(text.trim().split(' ').at(-1))
  const failed = text
    .split('\n')
    .flatMap((line) => (line === '' || line.startsWith('200/') ? [] : [line.split(' ')[0] ?? '']))

  return {
    gap: Math.max(...[...successTimes.slice(1), end].map((at, i) => at - (successTimes[i] ?? at))),
    failed,
  }
}

describe('a control plane in another cluster', () => {
  it('fails without its host cluster, and leaves nothing behind', async () => {
    const result = await run(['up', guest])
    expect([result.exit !== 0, result.err + result.out]).toEqual([
      true,
      expect.stringContaining('Q3509'),
    ])

    await run(['down', guest])
    expect(findLabLeftovers(guestName, state)).toEqual([])
  })

  it('starts in its host cluster, and has nothing to do the second time', async () => {
    await ok(['up', host])
    const first = await ok(['up', guest, '-o', 'json'])
    const expectedChecks = [
      'hosted/replicas',
      'hosted/reached',
      'endpoint/from-pods',
      'hosted/budgets',
      'balancer/backends',
      'endpoint/from-nodes',
    ]

    expect(parseCheckIds(first.out)).toEqual(expect.arrayContaining(expectedChecks))
    expect(parseCheckIds(first.out)).not.toContain('control-plane/ready')

    await settled(guest)
    await settled(host)
  })

  it('is upgraded while a client writes, also after a kill between two API servers', async () => {
    const writer = await startWriter({ kubectl, ssh }, guest, '10.99.0.40', 'g-1')
    const isSecond = (event: Event): boolean =>
      event.type === 'step.progress' && event.step === 'hosted/version' && event.done === 1

    await killedAt(['upgrade', guest, '--to', to], isSecond)
    const kubelets = ['get', 'nodes', '-o', 'jsonpath={.items[*].status.nodeInfo.kubeletVersion}']
    expect((await kubectl(guest, ...kubelets)).out).toBe(`${from} ${from}`)

    const { checks, snapshot } = JSON.parse(
      (await ok(['upgrade', guest, '-o', 'json'])).out,
    ) as UpgradeResult
    expect(checks.filter((check) => check.verdict !== 'True')).toEqual([])
    expect(existsSync(snapshot)).toBe(true)

    const lines = await writer.stop()
    const retriedWrites = lines.filter((line) => line !== 'ok')
    console.log(`an upgrade: ${lines.length} writes, repeated or failed:`, retriedWrites)
    expect(retriedWrites.filter((line) => line.startsWith('failed'))).toEqual([])
    expect((await kubectl(guest, ...kubelets)).out).toBe(`${to} ${to}`)

    const images = [
      '-n',
      `quorate-${guestName}`,
      'get',
      'pods',
      '-o',
      'jsonpath={.items[*].spec.containers[*].image}',
    ]

    expect(
      (await kubectl(host, ...images)).out.split(' ').filter((image) => !image.endsWith(`:${to}`)),
    ).toEqual([])

    await settled(guest)
  })

  it('runs each component on three nodes of the host cluster, and has only its own nodes', async () => {
    const pods = await kubectl(
      host,
      '-n',
      `quorate-${guestName}`,
      'get',
      'pods',
      '-o',
      'jsonpath={.items[*].spec.nodeName}',
    )

    expect(pods.out.trim().split(' ').sort()).toEqual(
      ['m-1', 'm-2', 'm-3'].flatMap((name) => [name, name, name]),
    )
    expect((await kubectl(guest, 'get', 'nodes', '-o', 'name')).out).toBe('node/g-1\nnode/g-2\n')
  })

  it('can reach its kubelets for logs and exec', async () => {
    const lookup = await kubectl(
      guest,
      '-n',
      'quorate-system',
      'get',
      'pods',
      '-o',
      'jsonpath={.items[0].metadata.name}',
    )

    const pod = lookup.out.trim()
    expect(
      (await kubectl(guest, '-n', 'quorate-system', 'exec', pod, '--', '/agnhost', '--version'))
        .out,
    ).toContain('version')

    const dns = await kubectl(guest, '-n', 'kube-system', 'logs', 'deploy/coredns')
    expect(dns.out).toContain('CoreDNS-')
  })

  it('can reach a webhook in a pod from every API server', async () => {
    await kubectl(guest, 'apply', '-f', await writeWebhookManifest())
    await kubectl(guest, 'wait', '--for=condition=Ready', 'pod/hook', '--timeout=60s')

    const bundle = await ensureBundle({
      kubernetesVersion: defaults.kubernetesVersion,
      source: 'auto',
      emit: () => undefined,
    })

    const kubeconfig = (await ok(['kubeconfig', guest, '--path'])).out.trim()
    const { namespace } = labPaths(state, guestName, hostName)
    const outputs = ['10.99.0.21', '10.99.0.22', '10.99.0.23'].map((address) => {
      const argv = [
        `--net=/run/netns/${namespace}`,
        bundle.binaries.kubectl ?? '',
        `--kubeconfig=${kubeconfig}`,
      ]

      const query = ['-n', 'hooked', 'create', 'configmap', 'x', '--dry-run=server']
      try {
        return execFileSync('nsenter', [...argv, `--server=https://${address}:8188`, ...query], {
          encoding: 'utf8',
          stdio: 'pipe',
        })
      } catch (error) {
        return String((error as { stderr: unknown }).stderr)
      }
    })

    for (const text of outputs) expect(text).toMatch(/hook\.quorate\.dev.*denied the request/)

    await kubectl(guest, 'create', 'configmap', 'x', '--dry-run=server')
  })

  it('continues to serve while its pods are replaced one after another', async () => {
    const namespace = `quorate-${guestName}`
    const slice = [
      'get',
      'endpointslice',
      'kubernetes',
      '-o',
      'jsonpath={.metadata.generation} {.endpoints[*].addresses[*]}',
    ]

    const before = (await kubectl(guest, ...slice)).out
    expect(before).toMatch(/^\d+ 10\.99\.0\.40$/)

    const { gap, failed } = await measureRequests('g-1', 2, async () => {
      await kubectl(host, '-n', namespace, 'rollout', 'restart', 'deployment/kube-apiserver')
      await kubectl(
        host,
        '-n',
        namespace,
        'rollout',
        'status',
        'deployment/kube-apiserver',
        '--timeout=180s',
      )
    })

    console.log(
      `a rolling restart: ${failed.length} requests failed (${failed.join(' ')}), at most ${gap} ms between two responses`,
    )
    // A server that shuts down returns 500 until the proxy has detected it, and its sessions are
    // closed afterwards.
    expect(failed.length).toBeLessThan(10)
    // The addresses stayed all the time. If the API servers managed them, each one would have
    // removed them during its shutdown.
    expect((await kubectl(guest, ...slice)).out).toBe(before)
  })

  it('restores the addresses behind the Service kubernetes', async () => {
    await kubectl(guest, 'delete', 'endpointslice', 'kubernetes')
    const result = JSON.parse((await ok(['up', guest, '-o', 'json'])).out)
    expect(result.changes).toEqual([
      { step: 'cluster/objects', reason: 'EndpointSlice default/kubernetes is missing' },
    ])

    await settled(guest)
  })

  it('is drilled on the nodes of its host cluster, and loses no write when one of them fails', async () => {
    const faults = ['apiserver-kill', 'carrier-power']
    const args = [
      'drill',
      guest,
      '--only',
      faults.join(','),
      '--out',
      join(cwd, 'drill'),
      '-o',
      'json',
    ]

    const result = await run(args, { limitMs: 500_000 })
    expect([0, 4], result.err).toContain(result.exit)

    const report = JSON.parse(result.out) as DrillReport
    expectFaultsVerified(report, faults)

    const faultReports = report.faults.filter((fault) => faults.includes(fault.id))
    for (const fault of faultReports) {
      expect(fault.victim.machines, fault.id).toEqual([expect.stringMatching(/^m-[123]$/)])
    }

    // Only the API server of the hosted cluster was killed. Those of the host cluster have run
    // since its start, except on the machine that lost power.
    const killVictim = faultReports.find((fault) => fault.id === 'apiserver-kill')?.victim
      .machines[0]
    const powerVictim = faultReports.find((fault) => fault.id === 'carrier-power')?.victim
      .machines[0]

    const listRestarts = async (path: string, namespace: string): Promise<string> =>
      (
        await kubectl(
          path,
          '-n',
          namespace,
          'get',
          'pods',
          '-o',
          'jsonpath={range .items[*]}{.spec.nodeName}/{.metadata.name}/{.status.containerStatuses[0].restartCount}{"\\n"}{end}',
        )
      ).out

    const hostApiServers = (await listRestarts(host, 'kube-system'))
      .split('\n')
      .filter((line) => line.includes('/kube-apiserver-') && !line.startsWith(`${powerVictim}/`))
    expect(
      hostApiServers.every((line) => line.endsWith('/0')),
      hostApiServers.join(' '),
    ).toBe(true)
    expect(await listRestarts(host, `quorate-${guestName}`)).toMatch(
      new RegExp(`^${killVictim}/kube-apiserver-.*/[1-9]`, 'm'),
    )
  })

  it('recovers when the node is back', async () => {
    for (const name of ['m-1', 'm-2', 'm-3']) {
      expect(
        (await ssh(host, name, 'ip -4 route show proto 115')).trim().split('\n'),
        name,
      ).toHaveLength(2)
    }

    await ok(['check', host])
    await ok(['check', guest])
  })

  it('prevents the removal of its host cluster', async () => {
    const result = await run(['down', host])
    expect([result.exit !== 0, result.err + result.out]).toEqual([
      true,
      expect.stringContaining('Q3510'),
    ])

    await ok(['check', guest])
  })

  it('leaves its host cluster unchanged, and removes everything of itself', async () => {
    await ok(['down', guest])
    expect((await kubectl(host, 'get', 'namespaces', '-o', 'name')).out).not.toContain(guestName)
    expect(
      await ssh(
        host,
        'm-1',
        'ip -4 route show proto 115; ls /etc/systemd/system | grep guest; true',
      ),
    ).toBe('')

    await settled(host)
    await ok(['down', host])
    for (const name of [guestName, hostName]) expect(findLabLeftovers(name, state)).toEqual([])
  })
})
