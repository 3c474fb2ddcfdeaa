import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { loadClusterFile } from '../../src/config/load.js'
import { getTiming } from '../../src/config/timing.js'
import { machineFiles } from '../../src/render/machine-files.js'
import { renderCib } from '../../src/virtual-ip/pacemaker/cib.js'
import { renderCorosync } from '../../src/virtual-ip/pacemaker/corosync.js'
import { diagnose } from './support/samples.js'

const examples = join(import.meta.dirname, '../../examples')
const directory = mkdtempSync(join(tmpdir(), 'quorate-own-files-'))
afterAll(() => rmSync(directory, { recursive: true }))

/**
 * These clusters really have a single point of failure, of which `config validate` warns too.
 * doctor must name exactly that.
 */
const intendedErrors: Record<string, string[]> = {
  'single.yaml': ['haproxy/one-backend'],
  'node-local.yaml': ['kubeadm/no-endpoint'],
}

it.each(readdirSync(examples).filter((name) => name.endsWith('.yaml')))(
  'the files for %s have no unintended error',
  async (name) => {
    cpSync(join(examples, name), join(directory, name))
    for (const file of ['etcd-ca.crt', 'etcd-client.crt']) {
      writeFileSync(join(directory, file), '-----BEGIN CERTIFICATE-----\n')
    }
    writeFileSync(join(directory, 'etcd-client.key'), '-----BEGIN PRIVATE KEY-----\n')

    const { cluster } = await loadClusterFile(join(directory, name))
    for (const timing of ['fast', 'standard', 'wide-area'] as const) {
      const renderFiles = (machine) =>
        machineFiles(cluster, machine, getTiming({ ...cluster, timing }), {
          lab: false,
          isHost: true,
          iface: 'eth0',
        }).map(({ path, content }) => ({ path, text: content }))

      const hosts = Object.fromEntries(
        cluster.machines.map((machine) => [machine.name, renderFiles(machine)]),
      )
      const listErrors = ({ findings }) => findings.filter(({ severity }) => severity === 'error')
      const clusterDiagnosis = diagnose(hosts)

      expect(clusterDiagnosis.examined.length).toBeGreaterThan(cluster.machines.length)
      expect(
        clusterDiagnosis.unexamined.filter(({ reason }) => reason.includes('quorate failed')),
      ).toEqual([])

      const filesByRoles = new Map(
        cluster.machines.toReversed().map(({ name, roles }) => [roles.join(), hosts[name]]),
      )
      const partialFileSets =
        timing === cluster.timing
          ? [...filesByRoles.values()].flatMap((files) => [files, ...files.map((file) => [file])])
          : []
      const errors = [clusterDiagnosis, ...partialFileSets.map((files) => diagnose(files))].flatMap(
        listErrors,
      )

      // With this timing, the proxy of each node checks so rarely that it can need 16.5 s.
      const slowDetection =
        cluster.balancer === 'node-local' && timing === 'wide-area'
          ? ['haproxy/slow-detection']
          : []
      const expected = [...slowDetection, ...(intendedErrors[name] ?? [])]

      expect(errors.filter(({ rule }) => !expected.includes(rule)).slice(0, 2), timing).toEqual([])
      expect([...new Set(errors.map(({ rule }) => rule))].sort()).toEqual(expected)
    }
  },
)

it('the configuration of Corosync and Pacemaker has no finding, unless the address loses its check', async () => {
  const { cluster } = await loadClusterFile(join(examples, 'three-machines.yaml'))
  const timing = getTiming(cluster)
  const cib = renderCib(cluster, timing)

  const diagnoseWithCib = (text: string) =>
    diagnose([
      { path: 'corosync.conf', text: renderCorosync(cluster, timing) },
      { path: 'cib.xml', text },
    ])

  expect(diagnoseWithCib(cib)).toMatchObject({ findings: [], unexamined: [] })
  expect(
    diagnoseWithCib(cib.replace(/<constraints>.*<\/constraints>/s, '')).findings,
  ).toMatchObject([{ rule: 'pacemaker/proxy-not-tracked' }])
})
