import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { checks } from '../../../src/check/registry.js'
import { listDrillComponents } from '../../../src/drill/faults/failure-domains.js'
import type { FaultSpec } from '../../../src/drill/faults/fault.js'
import { renderFaultFiles } from '../../../src/drill/faults/inject/fault-files.js'
import { createSeededRandom } from '../../../src/drill/faults/random.js'
import { chooseFaults, faultTable, quickFaults } from '../../../src/drill/faults/table.js'
import { findVictims } from '../../../src/drill/faults/victims.js'
import { predictFault } from '../../../src/drill/predict.js'
import type { Roles } from '../../../src/drill/probes/roles.js'
import { runProcess } from '../../../src/machine/process.js'
import { balancers, type Cluster, etcdMachines, workers } from '../../../src/model/cluster.js'
import { example, examples, listApiServerMachines } from './support/examples.js'

const buildRoles = (cluster: Cluster): Roles => ({
  ...(etcdMachines(cluster)[0] ? { etcdLeader: etcdMachines(cluster)[0]?.name ?? '' } : {}),
  ...(balancers(cluster)[0] ? { virtualIpHolder: balancers(cluster)[0]?.name ?? '' } : {}),
  controllerManager: listApiServerMachines(cluster)[0] ?? '',
  scheduler: listApiServerMachines(cluster).at(-1) ?? '',
  apiServer: listApiServerMachines(cluster)[0] ?? '',
  apiServers: listApiServerMachines(cluster),
  dns: workers(cluster).map((worker) => worker.name),
})

const clusterWithDnsName: Cluster = {
  ...example('stacked'),
  endpoint: { ...example('stacked').endpoint, name: 'api.corp.example' },
}

interface FaultCase {
  name: string
  spec: FaultSpec
  /** The files on an affected machine, by name. */
  files: Map<string, string>
}

/** The files of each fault in every example cluster. */
const cases: FaultCase[] = [...examples, ['named', clusterWithDnsName]].flatMap(([file, cluster]) =>
  faultTable.flatMap((spec) => {
    if (spec.mechanism.kind !== 'script' || !spec.requires.isMet(cluster)) return []

    const { machines } = findVictims(
      spec.victim,
      cluster,
      buildRoles(cluster),
      createSeededRandom(1),
    )
    return machines.map((machine) => {
      const { files } = renderFaultFiles(spec.title, spec.mechanism, {
        cluster,
        machine,
        victims: machines,
        id: `x-${spec.id}`,
      })

      return {
        name: `${spec.id} on ${machine.name} of ${file}`,
        spec,
        files: new Map(files.map(({ path, content }) => [basename(path), String(content)])),
      }
    })
  }),
)

/** Each fault once, because its files differ between clusters only in their parameters. */
const casePerFault = [...new Map(cases.map((faultCase) => [faultCase.spec.id, faultCase])).values()]

describe('the fault table', () => {
  it('has at least 30 faults and both controls', () => {
    const controls = faultTable.filter((fault) => fault.control !== undefined)

    expect(faultTable.length - controls.length).toBeGreaterThanOrEqual(30)
    expect(controls.map((control) => control.control).sort()).toEqual([
      'must-fail',
      'must-fail',
      'must-hold',
    ])
    expect(faultTable[0]?.control).toBe('must-hold')
    expect(faultTable.at(-1)?.control).toBe('must-fail')
  })

  it('names each fault once, with names that can be typed', () => {
    const ids = faultTable.map((fault) => fault.id)

    expect(new Set(ids).size).toBe(ids.length)
    for (const id of ids) expect(id).toMatch(/^[a-z]+(-[a-z]+)*$/)
    expect(new Set(faultTable.map((fault) => fault.title)).size).toBe(ids.length)
  })

  it.each(faultTable.map((spec) => [spec.id, spec] as const))(
    '%s has a description, proofs, and a prediction',
    (_, spec) => {
      for (const text of [spec.title, spec.description, spec.activeWhen, spec.revertedWhen]) {
        expect(text.length).toBeGreaterThan(10)
      }
      expect(spec.holdMs).toBeGreaterThanOrEqual(3000)
      expect(spec.settleMs).toBeGreaterThan(0)

      if (spec.expects.detectedByCheck) {
        expect(checks.map((check) => check.id)).toContain(spec.expects.detectedByCheck)
      }

      const applicable = [...examples.values(), clusterWithDnsName].filter(spec.requires.isMet)
      expect(applicable.length).toBeGreaterThan(0)

      for (const cluster of applicable) {
        const { headline } = predictFault(spec, cluster)
        expect(headline.formula.length).toBeGreaterThan(5)
        expect(headline.worstMs === null || headline.worstMs >= 0).toBe(true)
      }
    },
  )

  it('covers every component of every cluster, and all kinds of faults', () => {
    for (const [file, cluster] of examples) {
      const { faults } = chooseFaults(cluster, true, {})
      const lostComponents = new Set(
        faults
          .flatMap((fault) =>
            fault.lost(
              findVictims(fault.victim, cluster, buildRoles(cluster), createSeededRandom(1))
                .machines,
              cluster,
            ),
          )
          .filter((domain) => domain.kind === 'component')
          .map((domain) => domain.name),
      )

      if (listApiServerMachines(cluster).length < 3) continue

      expect(
        [...listDrillComponents(cluster)].filter((component) => !lostComponents.has(component)),
        file,
      ).toEqual([])
    }

    const kinds = new Set(faultTable.map((fault) => fault.category))
    expect([...kinds].sort()).toEqual([
      'control',
      'machine',
      'network',
      'overload',
      'process',
      'storage',
    ])
  })

  it('has a short selection with each kind of fault except overload, and both controls', () => {
    const quickSelection = faultTable.filter((fault) => quickFaults.includes(fault.id))

    expect(quickSelection).toHaveLength(quickFaults.length)
    expect(new Set(quickSelection.map((fault) => fault.category)).size).toBe(5)
    expect(quickSelection.filter((fault) => fault.control !== undefined)).toHaveLength(2)
  })

  it('takes down all control planes only in a lab in which workers remain', () => {
    const selectFault = (name: string, lab = true) =>
      chooseFaults(example(name), lab, { only: ['control-planes-lost'] }).faults.find(
        (fault) => fault.control === undefined,
      )

    expect([
      selectFault('stacked', false),
      selectFault('three-machines'),
      selectFault('hosted/guest'),
    ]).toEqual([undefined, undefined, undefined])

    const [spec, cluster] = [selectFault('stacked'), example('stacked')]
    if (!spec) throw new Error('not chosen')

    expect(
      findVictims(spec.victim, cluster, buildRoles(cluster), createSeededRandom(1)).machines.map(
        (machine) => machine.name,
      ),
    ).toEqual(['cp-1', 'cp-2', 'cp-3'])
    expect(predictFault(spec, cluster).headline).toMatchObject({
      probe: 'pod to Service to pod',
      worstMs: 0,
    })
  })

  it('overloads hosts only if the fault or its category is named', () => {
    const selectOverloadIds = (name: string, lab: boolean, only?: string[]) =>
      chooseFaults(example(name), lab, only ? { only } : {}).faults.flatMap((fault) =>
        fault.expects.slow ? [fault.id] : [],
      )

    const overloadIds = ['overload-processor', 'overload-disk', 'overload-lists']
    expect([
      selectOverloadIds('stacked', true),
      selectOverloadIds('stacked', false, ['overload']),
    ]).toEqual([overloadIds, overloadIds])
    expect([
      selectOverloadIds('stacked', false),
      selectOverloadIds('stacked', false, []),
      selectOverloadIds('stacked', false, ['storage']),
    ]).toEqual([[], [], []])
    expect(selectOverloadIds('stacked', false, ['overload-disk'])).toEqual(['overload-disk'])
    expect([
      selectOverloadIds('separate-etcd', true),
      selectOverloadIds('hosted/guest', true),
    ]).toEqual([['overload-processor', 'overload-lists'], []])
  })

  it('breaks DNS only for an endpoint with a DNS name, and on hosts only on request', () => {
    const includesDnsFault = (cluster: Cluster, lab: boolean, only?: string[]) =>
      chooseFaults(cluster, lab, { only }).faults.some(({ id }) => id === 'dns-lost')

    expect([
      includesDnsFault(clusterWithDnsName, true),
      includesDnsFault(clusterWithDnsName, false, ['dns-lost']),
    ]).toEqual([true, true])
    expect([
      includesDnsFault(example('stacked'), true),
      includesDnsFault(clusterWithDnsName, false),
    ]).toEqual([false, false])
  })

  it('excludes faults that do not work on hosts or this cluster, with the reason', () => {
    const [, cluster] = [...examples][0] ?? []
    if (!cluster) throw new Error('no example')

    const { faults, leftOut } = chooseFaults(cluster, false, {})

    expect(faults.every((fault) => fault.labOnly !== true)).toBe(true)
    expect(leftOut.length).toBeGreaterThan(0)
    for (const skippedFault of leftOut) expect(skippedFault.because).not.toBe('')

    // Ubuntu 22.04 has Linux 5.15.
    const withKernel = (kernel: string) =>
      chooseFaults(
        cluster,
        true,
        { only: ['network'] },
        { 'cp-1': '6.1.0-32-amd64', 'cp-2': kernel },
      )

    const oldKernelSelection = withKernel('5.15.0-130-generic')
    expect(oldKernelSelection.faults.map((fault) => fault.id)).toContain('control-plane-deaf')
    expect(
      oldKernelSelection.leftOut.find(({ fault }) => fault.id === 'control-plane-mute')?.because,
    ).toBe('it needs Linux 5.16 on all machines, and cp-2 has 5.15.0-130-generic')
    expect(withKernel('5.16.0').faults.map((fault) => fault.id)).toContain('control-plane-mute')
    expect(
      chooseFaults(cluster, true, { only: ['no-such-fault'] }).problems.map(
        (problem) => problem.code,
      ),
    ).toEqual(['Q6001'])
  })
})

/** Commands that would change the machine. Their stubs only record the arguments. */
const stubbedCommands = [
  'systemctl',
  'systemd-run',
  'ip',
  'ss',
  'mount',
  'umount',
  'etcdctl',
  'curl',
  'fsfreeze',
  'arping',
  'mknod',
  'mkfs.ext4',
  'nft',
]

const harmlessCall =
  /^(systemctl is-active|nft delete table \w+ quorate_fault_|nft list|ip -o|curl|etcdctl .*member list)/

describe('fault scripts', () => {
  let dir = ''
  beforeAll(() => {
    dir = mkdtempSync(join(tmpdir(), 'quorate-faults-'))
    mkdirSync(join(dir, 'bin'))

    const responses: Record<string, string> = {
      ip: 'echo "2: eth0    inet 10.0.0.1/24 brd 10.0.0.255 scope global eth0"',
      ss: 'echo "0 0 10.0.0.1:22 10.0.0.254:4444"',
      nft: `[ "$1" != -f ] || cat >> ${dir}/rules`,
    }

    for (const name of stubbedCommands) {
      writeFileSync(
        join(dir, 'bin', name),
        `#!/bin/sh\necho "${name} $*" >> ${dir}/calls\n${responses[name] ?? ''}\n`,
        { mode: 0o755 },
      )
    }
  })

  afterAll(() => rmSync(dir, { recursive: true, force: true }))

  const writeFaultFiles = ({ spec, files }: FaultCase): string => {
    const directory = join(dir, spec.id)
    mkdirSync(directory, { recursive: true })
    for (const [name, text] of files) writeFileSync(join(directory, name), text)
    return directory
  }

  const run = (directory: string, action: string) =>
    runProcess(
      ['env', '-C', directory, `PATH=${dir}/bin:${process.env.PATH}`, 'sh', 'fault.sh', action],
      {
        timeoutMs: 10_000,
        allowFailure: true,
      },
    )

  it('exist for every example', () => expect(cases.length).toBeGreaterThan(150))

  it('are valid for a POSIX shell, have all parameters and contain no secret', async () => {
    const texts = [
      ...new Set(
        cases.flatMap(({ files }) =>
          [...files].filter(([name]) => name.endsWith('.sh')).map(([, text]) => text),
        ),
      ),
    ]

    const directory = join(dir, 'all')
    mkdirSync(directory)
    texts.forEach((text, i) => {
      writeFileSync(join(directory, `${i}.sh`), text)
      expect(text).not.toMatch(/undefined|PRIVATE KEY|while true|while :/)
    })

    const { stdout, stderr } = await runProcess([
      'sh',
      '-c',
      `cd ${directory} && for f in *.sh; do sh -n "$f" || echo "$f"; done`,
    ])

    expect([stdout, stderr]).toEqual(['', ''])
  }, 60_000)

  it.each(casePerFault.map((faultCase) => [faultCase.spec.id, faultCase] as const))(
    '%s has every action',
    async (_, faultCase) => {
      const fault = faultCase.files.get('fault.sh') ?? ''
      for (const action of ['inject', 'effect', 'undo', 'undone']) {
        expect(
          faultCase.files.has(`${action}.sh`) || fault.includes(`\n${action}() {`),
          action,
        ).toBe(true)
      }
    },
  )

  it.each(casePerFault.map((faultCase) => [faultCase.spec.id, faultCase] as const))(
    'the undo of %s does nothing without a fault, even repeatedly',
    async (_, faultCase) => {
      const directory = writeFaultFiles(faultCase)
      writeFileSync(join(dir, 'calls'), '')
      for (let i = 0; i < 2; i++) {
        const { exit, stderr } = await run(directory, 'undo')
        expect([exit, stderr]).toEqual([0, ''])
      }

      const calls = readFileSync(join(dir, 'calls'), 'utf8').split('\n').filter(Boolean)
      expect(calls.filter((call) => !harmlessCall.test(call))).toEqual([])
    },
  )

  it('keep SSH open: the rule that accepts it is the first one', async () => {
    const cuts = casePerFault.filter(({ files }) =>
      /^(incoming|outgoing)=[^']*\S/m.test(files.get('fault.sh') ?? ''),
    )
    expect(cuts.length).toBeGreaterThan(5)

    for (const cut of cuts) {
      const directory = writeFaultFiles({
        ...cut,
        files: new Map(cut.files).set(
          'fault.sh',
          (cut.files.get('fault.sh') ?? '').replace(/^address=.*/m, 'address=10.0.0.1'),
        ),
      })

      writeFileSync(join(dir, 'rules'), '')
      expect(await run(directory, 'inject')).toMatchObject({ exit: 0, stderr: '' })

      const ruleset = readFileSync(join(dir, 'rules'), 'utf8')
      expect(ruleset, cut.name).toMatch(/drop$/m)

      const chains = ruleset.split(/chain (?:incoming|outgoing) \{/).slice(1)
      const rules = chains.map((chain) =>
        chain.split('\n').filter((line) => /accept$|drop$/.test(line) && !line.includes('policy')),
      )

      for (const [first, second] of rules) {
        expect([first, second]).toEqual([
          expect.stringMatching(/tcp [ds]port 22 accept$/),
          expect.stringContaining('{ 10.0.0.254 } accept'),
        ])
      }
    }
  })
})
