import { expect, it } from 'vitest'
import { readLiveCluster } from '../../src/operate/commands/doctor-live.js'
import { hosts, ip } from '../discover/support/binary-cluster.js'
import { FakeLogins } from '../discover/support/fake-logins.js'
import { generateCluster } from '../impact/support/stored/cluster.js'
import { startPagedApi } from '../impact/support/stored/paged-api.js'
import { useFileDirectories } from './support/run-doctor.js'

const writeFiles = useFileDirectories()
const overSsh = { paths: [], hosts: [`admin@${ip(31)}`] }

it('says that workloads were not examined if no host leads to the API', async () => {
  const { impact } = await readLiveCluster(overSsh, new FakeLogins(hosts()))

  expect(impact).toMatchObject({
    domains: [],
    unexamined: [{ what: 'the workloads', reason: 'the API could not be read' }],
  })
})

it("then uses the user's kubeconfig", async () => {
  const { kubeconfig } = await startPagedApi(generateCluster(6))
  const request = { ...overSsh, kubeconfig: 'kubeconfig', cwd: writeFiles({ kubeconfig }) }

  const { impact } = await readLiveCluster(request, new FakeLogins(hosts()))

  expect(impact?.domains).toHaveLength(9)
})
