import { spawnSync } from 'node:child_process'
import { connect } from 'node:net'
import { hostname } from 'node:os'
import { expect, it } from 'vitest'
import { KubernetesClient } from '../../../src/client/kubernetes.js'
import { removeOrphanedNamespaces } from '../../../src/drill/probes/namespace.js'
import { TestApi } from './support/api.js'

it('finds the namespaces of killed measurements on this computer, and no others', async () => {
  const api = new TestApi()
  await api.start()
  const dial = async () => connect(api.port, '127.0.0.1')
  const client = new KubernetesClient({ host: '127.0.0.1', port: api.port, tls: api.tls, dial })

  const createNamespace = (name: string, usedBy: string) => {
    const labels = { 'quorate.dev/drill': 'true', 'quorate.dev/used-by': usedBy }
    return client.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } })
  }

  try {
    const { pid } = spawnSync('true')
    await createNamespace('killed', `${hostname().slice(0, 50)}.${pid}`)
    await createNamespace('at-work', `${hostname().slice(0, 50)}.${process.pid}`)
    await createNamespace('elsewhere', `another-computer.${pid}`)

    expect(await removeOrphanedNamespaces(client)).toEqual(['killed'])
    expect(api.namespaces().sort()).toEqual(['at-work', 'elsewhere'])
    expect(await removeOrphanedNamespaces(client)).toEqual([])
  } finally {
    client.close()
    api.stop()
  }
})
