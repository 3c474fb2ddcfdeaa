import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { evaluateCis } from '../../../src/check/cis/benchmark.js'
import { runProcess } from '../../../src/machine/process.js'
import { ApiServerPool } from '../../../src/observe/api-server-pool.js'
import { observeCis } from '../../../src/observe/cis/observe.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { demo } from '../../support/demo.js'

const [etcdPath, apiPath] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcdPath || !apiPath)('the evidence from a real API server and etcd', () => {
  let etcd: EtcdCluster
  let api: ApiServer

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath, 1)

    const writeConfig = (name: string, content: object): string => {
      writeFileSync(
        join(etcd.directory, name),
        JSON.stringify({ apiVersion: 'apiserver.config.k8s.io/v1', ...content }),
      )

      return join(etcd.directory, name)
    }

    const providers = [
      { secretbox: { keys: [{ name: 'a', secret: randomBytes(32).toString('base64') }] } },
      { identity: {} },
    ]
    const anonymous = { enabled: true, conditions: [{ path: '/readyz' }] }

    api = await ApiServer.start(apiPath, etcd, {
      'authorization-mode': 'RBAC',
      'etcd-prefix': '/other',
      'encryption-provider-config': writeConfig('keys', {
        kind: 'EncryptionConfiguration',
        resources: [{ resources: ['secrets'], providers }],
      }),
      'authentication-config': writeConfig('authentication', {
        kind: 'AuthenticationConfiguration',
        anonymous,
      }),
    })
  })

  afterAll(async () => {
    await api?.stop()
    await etcd?.stop()
  })

  /** This computer with only the processes of this test, and without its files. */
  const localMachine = {
    exec: runProcess,
    sh: async (script: string) => {
      if (script.includes('file-modes.sh')) return { stdout: '' }

      const result = await runProcess(['sh'], { stdin: script })
      const testPids = [api.process.pid, etcd.members[0].process.pid]
      const lines = result.stdout
        .split('\n')
        .filter((line) => testPids.includes(Number.parseInt(line, 10)))

      return { ...result, stdout: lines.join('\n') }
    },
  }

  const evaluateControls = async () => {
    const cluster = {
      ...demo,
      machines: [{ name: 'cp-1', address: '127.0.0.1', roles: ['control-plane', 'etcd'] }],
    }
    const connections = {
      anyServer: new ApiServerPool([api.client]),
      etcd: [{ machine: 'cp-1', client: etcd.clients[0] }],
    }

    const facts = await observeCis({
      cluster,
      ca: etcd.authority.ca,
      machine: () => localMachine,
      connections,
      signal: new AbortController().signal,
    })

    return Object.fromEntries(
      evaluateCis(facts).controls.map(({ id, status, evidence }) => [
        id,
        `${status}: ${evidence[0]?.seen}`,
      ]),
    )
  }

  it('has the flags and files of the processes', async () => {
    expect(await evaluateControls()).toMatchObject({
      '1.2.1': expect.stringMatching(/^deviation: .* allows them for \/readyz$/),
      '1.2.7': 'fail: --authorization-mode=RBAC',
      '1.2.8': 'pass: --authorization-mode=RBAC',
      '1.2.15': 'fail: no --profiling',
      '1.3.2': 'unknown: kube-controller-manager does not run',
      '2.2': 'pass: --client-cert-auth=true',
      '2.7': expect.stringMatching(/^fail: .* contains the CA/),
      '4.2.1': expect.stringMatching(/^unknown: /),
      '5.1.1': 'manual: cluster-admin: Group system:masters',
    })
  })

  it('finds a Secret in plain text behind many that are encrypted', async () => {
    for (let i = 0; i < 60; i++) {
      await api.client.create({
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: { name: `s-${i}`, namespace: 'default' },
      })
    }

    expect((await evaluateControls())['1.2.28']).toBe('pass: Secrets: 60 encrypted with secretbox')

    const plainSecret = {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'z', namespace: 'default' },
    }
    await etcd.clients[0].put('/other/secrets/default/z', JSON.stringify(plainSecret))
    expect((await evaluateControls())['1.2.28']).toBe(
      'fail: Secrets: 60 encrypted with secretbox, 1 in plain text',
    )
  })
})
