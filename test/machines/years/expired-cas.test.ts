import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { lifetimes } from '../../../src/config/lifetimes.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { openPki } from '../../../src/pki/pki.js'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-ten-years'
const { state, file, ok, run, settled, kubectl, ssh } = clusters(name)

const path = file(name, {
  machines: [
    machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
    machine('w-1', 31, ['worker']),
  ],
})

/**
 * What is left of the ten years when the cluster is created. With the usual renewal, quorate would
 * issue its CAs again at once.
 */
const remainingMs = 230_000

it('recovers a cluster whose CAs have expired', async () => {
  const endMs = Date.now() + remainingMs
  await openPki(getStateDir(name, 'lab', state).pki, { now: () => endMs - lifetimes.caMs })
  process.env.QUORATE_CERTIFICATE_LIFE = '240'
  await ok(['up', path])
  delete process.env.QUORATE_CERTIFICATE_LIFE
  await sleep(endMs + 5000 - Date.now())

  // Commands that only read name the cause.
  expect((await ok(['certs', 'list', path])).err).toContain(problemCodes['authority-expired'])
  expect((await run(['kubectl', '--file', path, '--', 'get', 'nodes'])).err).toContain(
    'certificate',
  )

  await ok(['up', path])
  await ok(['check', path])
  await settled(path)

  // CoreDNS has a new connection to the API, so it learns of a new Service.
  await kubectl(
    path,
    'create',
    'service',
    'externalname',
    'later',
    '--external-name',
    'probe.quorate-system.svc.cluster.local',
  )

  const dial =
    'kubectl -n quorate-system exec daemonset/probe -- /agnhost connect --timeout=5s later.default.svc.cluster.local:80 && echo connected || true'
  const queryService = () =>
    ssh(path, 'cp-1', `export KUBECONFIG=/etc/kubernetes/admin.conf; ${dial}`)
  await expect.poll(queryService, { timeout: 60_000, interval: 1000 }).toContain('connected')
})
