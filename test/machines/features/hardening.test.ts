import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, expect, it } from 'vitest'
import { parse } from 'yaml'
import { KubernetesClient } from '../../../src/client/kubernetes.js'
import { loopbackDial } from '../../client/support/dial.js'
import { machine, started } from '../../support/lab/clusters.js'
import { hardened, listSecretPrefixes } from '../../support/settings/hardened.setting.js'
import { createSettingsLab } from '../../support/settings/settings-lab.js'

const name = 't-switch'

const controlPlanes = [21, 22, 23].map((lastOctet, i) =>
  machine(`cp-${i + 1}`, lastOctet, ['control-plane', 'etcd']),
)

const base = {
  security: { encryptSecrets: false },
  machines: [machine('lb-1', 11, ['balancer']), ...controlPlanes, machine('w-1', 31, ['worker'])],
}

const lab = createSettingsLab(name, [hardened], base)
const { file, ok, change, killedAt } = lab

/**
 * Writes a Secret and reads it, each time over a new connection, so that one API server reads what
 * another has written.
 */
const collectFailuresDuring = async (work: () => Promise<unknown>): Promise<string[]> => {
  const { clusters, users } = parse(
    readFileSync(JSON.parse((await ok(['up', file, '-o', 'json'])).out).kubeconfigPath, 'utf8'),
  )
  const [{ cluster }, { user }] = [clusters[0], users[0]]

  const tls = {
    ca: atob(cluster['certificate-authority-data']),
    cert: atob(user['client-certificate-data']),
    key: atob(user['client-key-data']),
  }

  const target = {
    host: '127.0.0.1',
    port: Number(new URL(cluster.server).port),
    tls,
    dial: loopbackDial(),
    deadlineMs: 60_000,
  }

  const failures: string[] = []

  const query = async (request: (client: KubernetesClient) => Promise<unknown>): Promise<void> => {
    const client = new KubernetesClient(target)
    await request(client).catch((error) =>
      failures.push(`${new Date().toISOString()} ${error.message}`),
    )
    client.close()
  }

  let [count, isWorking] = [0, true]
  const requestLoop = (async () => {
    for (; isWorking; await sleep(200)) {
      const metadata = { name: `busy-${count++ % 5}`, namespace: 'default' }
      await query((client) =>
        client.apply({
          apiVersion: 'v1',
          kind: 'Secret',
          metadata,
          stringData: { count: String(count) },
        }),
      )

      await query((client) => client.get(`/api/v1/namespaces/default/secrets/${metadata.name}`))
    }
  })()

  await work().finally(() => {
    isWorking = false
    return requestLoop
  })
  console.log(`${count * 2} requests, ${failures.length} failed`)

  return failures
}

/**
 * Matches the first API server that completes its second restart, when only some of them write with
 * the new key.
 */
const inSecondRestart = () => {
  let isSecond = false
  return (event): boolean => {
    isSecond ||= event.type === 'note' && event.text.includes('now write with it')
    return (
      isSecond &&
      event.type === 'step.done' &&
      event.step.startsWith('control-plane/start/') &&
      event.changed
    )
  }
}

beforeAll(lab.prepare)

it('switches a running cluster without a failed request, also if the command is killed', async () => {
  const failures = await collectFailuresDuring(async () => {
    lab.writeSpec({ ...base, security: { profile: 'hardened' } })
    const { out } = await lab.run(['plan', file])
    console.log(out)
    expect(out).toContain('Deployment monitoring/agent (host namespaces)')
    expect(out).toContain('all Secrets are encrypted with the current key')

    await killedAt(['up', file], inSecondRestart())
    await change('up', file)
  })

  await hardened.expectOn(lab)
  expect(failures).toEqual([])
})

it('replaces the key without a failed request, also if the command is killed', async () => {
  const before = await listSecretPrefixes(lab)
  let key = ''
  const failures = await collectFailuresDuring(async () => {
    await killedAt(['secrets', 'rotate-key', file], started('control-plane/start/'))
    const { out } = await change('secrets', 'rotate-key', file, '-o', 'json')
    console.log(JSON.stringify({ ...JSON.parse(out), checks: 0 }))
    key = JSON.parse(out).key
  })

  expect(await listSecretPrefixes(lab)).toEqual([`k8s:enc:secretbox:v1:${key}`])
  expect(
    await lab.ssh('cp-2', 'grep -rhoE "quorate-[0-9a-f]{12}\\b" /etc/kubernetes | sort -u'),
  ).toBe(`${key}\n`)
  expect(before).not.toEqual(await listSecretPrefixes(lab))
  expect(failures).toEqual([])
})
