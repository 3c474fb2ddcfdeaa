// Damages the roles and bindings of a real API server, and types the advice of the checks with the
// real kubectl. The real kubeadm creates its objects.

import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { runProcess } from '../../src/machine/process.js'
import { hintContext } from '../../src/model/hint-context.js'
import { problem } from '../../src/model/problem.js'
import { describeDamage, findDamagedObjects } from '../../src/observe/damaged-objects.js'
import { findMissingPermissions, listPermissions } from '../../src/observe/permissions.js'
import { endpointUrl } from '../../src/render/endpoint.js'
import { declareObjects } from '../../src/steps/cluster-objects.js'
import { createSettingErrorFinder, diagnoseSettings } from '../../src/steps/diagnosis/settings.js'
import { uploadKubeadmConfig } from '../../src/steps/kubeadm-records.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { demo as cluster } from '../support/demo.js'
import { fakeFleet } from '../support/fake-machine.js'

const rotation = 'clusterrolebinding kubeadm:node-autoapprove-certificate-rotation'
const publicAccess = 'rolebinding -n kube-public kubeadm:bootstrap-signer-clusterinfo'
const otherGroup = `'{"subjects":[{"kind":"Group","name":"other"}]}'`

describe.skipIf(!etcdBinary() || !apiServerBinary())('roles in a real API server', () => {
  let etcd: EtcdCluster
  let server: ApiServer
  let kubeconfig: string
  let configVersion = 0

  const shell = async (script: string): Promise<string> => {
    const functions = `kubectl() { command kubectl --cache-dir=${etcd.directory}/cache "$@"; }
      quorate() { "$@"; }`
    const PATH = `${dirname(apiServerBinary())}:${process.env.PATH}`
    const options = { env: { PATH, KUBECONFIG: kubeconfig }, timeoutMs: 60_000 }
    return (await runProcess(['sh', '-ec', `${functions}\n${script}`], options)).stdout
  }

  const runKubeadm = async () => {
    const flags = `--kubeconfig ${kubeconfig} --config ${etcd.directory}/kubeadm.yaml`
    const stdout = await shell(`kubeadm init phase upload-config kubeadm ${flags}
      kubeadm init phase upload-config kubelet ${flags}
      kubeadm init phase bootstrap-token --skip-token-print ${flags}`)
    return { exit: 0, stdout }
  }

  const createContext = (overrides = {}) => {
    const fleet = fakeFleet(cluster.machines)
    const sh = async (script) => (script.includes('kubeadm init') ? runKubeadm() : { exit: 0 })

    return {
      cluster,
      fleet: { machine: (name) => Object.assign(fleet.machine(name), { sh }) },
      api: async () => server.client,
      resetApiClient: () => {},
      desired: async () => [{ path: '/etc/kubernetes/pki/ca.crt', content: `CA ${configVersion}` }],
      inService: async () => true,
      emit: () => {},
      ...overrides,
    }
  }

  const observe = () => uploadKubeadmConfig.observe(createContext(), '')

  const apply = async (overrides = {}) => {
    await declareObjects.run(createContext(overrides), '')
    await uploadKubeadmConfig.run(createContext(overrides), '')
  }

  const listDamages = async () =>
    (await findDamagedObjects(server.client, cluster, {})).map(describeDamage)
  const listMissing = (target = cluster) =>
    findMissingPermissions(server.client, listPermissions(target), {})
  const diagnose = (id: string, data = {}) =>
    diagnoseSettings(createContext(), { id, problem: { data } })

  const follow = async (hint: string) => {
    for (const command of hint.slice(hint.indexOf('quorate ')).split(' && ')) {
      if (command === 'quorate apply') await apply()
      else await shell(command)
    }
  }

  const expectHealthy = async () => {
    expect(await listDamages()).toEqual([])
    await expect.poll(listMissing, { timeout: 10_000 }).toEqual([])
    expect((await observe()).state).toBe('done')
  }

  beforeAll(async () => {
    hintContext.place = 'hosts'
    etcd = await EtcdCluster.start(etcdBinary(), 1)
    server = await ApiServer.start(apiServerBinary(), etcd, { 'authorization-mode': 'RBAC' })
    kubeconfig = await server.kubeconfig('owner')
    await server.client.create({
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'ClusterRoleBinding',
      metadata: { name: 'owner' },
      roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: [{ kind: 'User', name: 'owner' }],
    })
    await server.client.create({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'cp-1' } })

    const config = `apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: { advertiseAddress: 192.0.2.1 }
nodeRegistration: { name: cp-1, criSocket: "unix:///none" }
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: ${await server.client.version()}
`
    writeFileSync(join(etcd.directory, 'kubeadm.yaml'), config)
    await declareObjects.run(createContext(), '')
  }, 180_000)

  afterAll(async () => {
    hintContext.place = undefined
    await server?.stop()
    await etcd?.stop()
  })

  it('are as quorate expects after kubeadm has created them', async () => {
    await runKubeadm()
    expect(await listDamages()).toEqual([])
    expect(await observe()).toEqual({ state: 'todo', reason: expect.any(String) })

    await apply()
    await expectHealthy()
  })

  it.each([
    [`delete ${rotation}`, /rotation is missing/],
    [`patch ${rotation} -p '{"subjects":null}'`, /lacks the Group system:nodes/],
    ['delete clusterrole,clusterrolebinding kubeadm:get-nodes', /get-nodes is missing/],
    [`patch role -n kube-system kubeadm:kubelet-config -p '{"rules":[]}'`, /get configmaps/],
    ['delete configmap -n kube-public cluster-info', /cluster-info is missing/],
    [`patch configmap -n kube-system kubeadm-config -p '{"data":null}'`, /ClusterConfiguration/],
  ])('are restored by apply after kubectl %s', async (command, damage) => {
    await shell(`kubectl ${command}`)
    expect(String(await listDamages())).toMatch(damage)
    expect(await diagnose('cluster/objects')).toBeUndefined()
    expect((await observe()).state).toBe('todo')

    await apply()
    await expectHealthy()

    const info = await server.client.get('/api/v1/namespaces/kube-public/configmaps/cluster-info')
    expect(parse(info.data.kubeconfig).clusters[0].cluster).toEqual({
      server: endpointUrl(cluster),
      'certificate-authority-data': expect.any(String),
    })
  })

  const rebind = `delete ${rotation}; kubectl create ${rotation} --clusterrole=view --group=other`

  it.each([
    `patch ${rotation} -p ${otherGroup}`,
    `patch clusterrolebinding kubeadm:node-proxier -p ${otherGroup}`,
    `patch clusterrole system:coredns --type=json -p '[{"op":"replace","path":"/rules/1/verbs","value":["get"]}]'`,
    rebind,
  ])('stay as edited, and are repaired by the advice, after kubectl %s', async (command) => {
    await shell(`kubectl ${command}`)
    await apply()
    expect(await listDamages()).toHaveLength(1)

    await follow((await diagnose('cluster/objects')).hint)
    await expectHealthy()
  })

  it('get their role back with --overwrite', async () => {
    await shell(`kubectl ${rebind}`)
    await apply({ overwrite: true })
    await expectHealthy()
  })

  it("keep the owner's changes when kubeadm runs again", async () => {
    const wildcard = `'{"rules":[{"apiGroups":["*"],"resources":["nodes"],"verbs":["*"]}]}'`
    await shell(`kubectl delete ${publicAccess}; kubectl set subject ${rotation} --group=other
      kubectl patch clusterrole kubeadm:get-nodes -p ${wildcard}`)
    await expectHealthy()

    configVersion++
    expect((await observe()).state).toBe('todo')
    await apply()

    expect((await observe()).edits).toMatchObject([{ kept: true }, { kept: true }])
    expect(await shell(`kubectl get ${publicAccess} --ignore-not-found`)).toBe('')
    await expectHealthy()
  })

  it.each([
    [`delete ${rotation}`, /system:nodes may not .* because .*rotation is missing/],
    ['delete clusterrolebinding system:kube-scheduler', /kube-scheduler is missing/],
    [`patch clusterrolebinding system:controller:certificate-controller -p ${otherGroup}`, /lacks/],
    [
      `patch clusterrolebinding system:public-info-viewer -p ${otherGroup}`,
      /anonymous.*info-viewer/,
    ],
    ['delete clusterrolebinding quorate:health-checks', /anonymous may not get \/readyz/],
  ])('grant a permission again with the advice, after kubectl %s', async (command, cause) => {
    await shell(`kubectl ${command}`)
    await expect.poll(listMissing, { timeout: 10_000 }).not.toEqual([])

    const { causes, hint } = await diagnose('cluster/controllers')
    expect(causes[0].text).toMatch(cause)

    await follow(hint)
    await expectHealthy()
  })

  it('end a wait for a pod that needs the scheduler, but not for one that has a node', async () => {
    await shell('kubectl delete clusterrolebinding system:kube-scheduler')
    await expect.poll(listMissing, { timeout: 10_000 }).toHaveLength(1)

    const findErrorAfterMinute = async (spec: object) => {
      let nowMs = 0
      const findError = createSettingErrorFinder(createContext(), { nowMs: () => nowMs })
      const pending = [
        { id: 'dns/replicas', verdict: 'False', problem: problem('coredns-replicas-missing', {}) },
      ]
      const podFailures = [{ checkId: 'dns/replicas', pod: { spec } }]

      await findError(pending, podFailures)
      nowMs += 60_000
      return findError(pending, podFailures)
    }

    expect(await findErrorAfterMinute({ nodeName: 'cp-1' })).toBeUndefined()
    await follow((await findErrorAfterMinute({})).problem.diagnosis.hint)
    await expectHealthy()
  })

  it('are not expected to allow anonymous requests in an observed cluster', async () => {
    await shell('kubectl delete clusterrolebinding quorate:health-checks')
    await expect.poll(listMissing, { timeout: 10_000 }).toHaveLength(2)

    expect(await listMissing({ ...cluster, observed: {} })).toEqual([])
    expect(await diagnose('balancer/backends', { checkCode: 500 })).toBeUndefined()
    await follow((await diagnose('balancer/backends', { checkStatus: 'L7STS' })).hint)
    await expectHealthy()
  })

  it('are restored by the start of an API server, if they are default roles', async () => {
    const role = 'clusterrole system:node-proxier'
    await shell(`kubectl patch ${role} -p '{"rules":[]}'
      kubectl annotate --overwrite ${role} rbac.authorization.kubernetes.io/autoupdate=false`)
    await expect.poll(listMissing, { timeout: 10_000 }).toHaveLength(1)

    const [annotate, reboot] = (await diagnose('nodes/services')).hint.split(' && ')
    expect(reboot).toBe('quorate machine reboot cp-1')
    await follow(annotate)

    await server.stop()
    server = await ApiServer.start(apiServerBinary(), etcd, { 'authorization-mode': 'RBAC' })
    await expectHealthy()
  })
})
