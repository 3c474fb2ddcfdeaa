import { join } from 'node:path'
import { renderInitialClusterFile } from '../src/config/init.js'
import type { FaultReport } from '../src/drill/report/drill-report.js'
import { buildOutageRow, drill, formatSpread, quorate } from './support/drills.js'
import { notMeasured, printColumns } from './support/figures.js'
import {
  createMachineRunner,
  measureColdStart,
  measureCpuShare,
  measureRouteRepair,
  measureWatchClosure,
} from './support/on-machines.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting, selectCases } from './support/settings.js'

// Measures the benefit of each mechanism that quorate adds to a machine: the same faults in the
// same running cluster, with and without it, in turns. QUORATE_BENCH_ONLY=api-gate,sessions
// measures only these; QUORATE_BENCH_REPEAT is the number of rounds.
interface Mechanism {
  machines: readonly string[]
  /** Shell commands for each of the machines. */
  off: string
  on: string
  faults: readonly string[]
}

const endpoint = '10.99.0.10:6443'
const controlPlanes = ['cp-1', 'cp-2', 'cp-3']
const balancers = ['lb-1', 'lb-2']

const config = '/etc/haproxy/haproxy.cfg'
const dropIn = '/etc/systemd/system/haproxy.service.d/quorate.conf'
const check = '/usr/local/libexec/quorate/proxy-health-check'
const socketUnits = 'quorate-api.socket quorate-api-held.service'

/** A check of one line that replaces quorate's. */
const simpleCheck = (command: string): Omit<Mechanism, 'faults'> => ({
  machines: balancers,
  off: `cp -p ${check} /root/check && printf '#!/bin/sh\\n${command}\\n' > ${check}`,
  on: `cp -p /root/check ${check}`,
})

const sessions: Mechanism = {
  machines: balancers,
  off: `sed -i 's/^  lua-load/  # lua-load/' ${config} && systemctl restart haproxy`,
  on: `sed -i 's/^  # lua-load/  lua-load/' ${config} && systemctl restart haproxy`,
  faults: ['apiserver-freeze', 'control-plane-power'],
}

const mechanisms: Record<string, Mechanism> = {
  'api-gate': {
    machines: controlPlanes,
    off: 'systemctl stop quorate-api-gate',
    on: 'systemctl start quorate-api-gate',
    faults: ['etcd-leader-freeze', 'etcd-leader-kill'],
  },
  sessions,
  socket: {
    machines: balancers,
    off: `cp ${dropIn} /root/drop-in && sed -i '/quorate-api/d; /=QUORATE_API=/d; /proxy-ended/d' ${dropIn} && systemctl daemon-reload &&
      systemctl stop haproxy ${socketUnits} && systemctl start haproxy`,
    on: `cp /root/drop-in ${dropIn} && systemctl daemon-reload && systemctl stop haproxy && systemctl start ${socketUnits} haproxy`,
    faults: ['proxy-kill'],
  },
  'check-pgrep': { ...simpleCheck('exec pgrep -x haproxy > /dev/null'), faults: ['proxy-freeze'] },
  'check-curl': {
    ...simpleCheck('exec curl -fsm 0.5 http://127.0.0.1:8404/ready'),
    faults: ['proxy-freeze', 'proxy-stop'],
  },
}

const otherMeasurements = ['watches', 'etcd-gate', 'network-watch', 'processor']
const only = selectCases([...Object.keys(mechanisms), ...otherMeasurements])
const rounds = readCountSetting('QUORATE_BENCH_REPEAT', 3)

const probes = [
  'new connection',
  'kept connection',
  'HTTP/2 with ping',
  'watch',
  'writes',
  'Service from a pod',
]

await withScratch('mechanisms', async ({ root, withCluster }) => {
  const text = renderInitialClusterFile(
    { name: 'parts', controlPlanes: 3, workers: 1, balancers: 2, zones: 3 },
    'haproxy-keepalived',
  )

  await withCluster(text, async (file) => {
    await quorate(['up', file])
    const runOn = createMachineRunner(file)
    if (only.includes('processor')) await measureCpuShare(runOn, ['cp-1', 'lb-1', 'lb-2', 'w-1'])
    if (only.includes('network-watch')) await measureRouteRepair(runOn, controlPlanes)

    for (let round = 1; only.includes('watches') && round <= rounds; round++) {
      const withSessions = await measureWatchClosure(runOn, endpoint)
      await runOn(balancers, sessions.off)

      const withoutSessions = await measureWatchClosure(runOn, endpoint)
      await runOn(balancers, sessions.on)
      if (withSessions.length === 0) {
        notMeasured('watches: none ended, so none may have reached the frozen server')
      }
      console.error(
        `watches that ended, of 24: with sessions ${withSessions.length} after ${withSessions.join(' ')} ms, without ${withoutSessions.length} ${withoutSessions.join(' ')}`,
      )
    }

    if (only.includes('etcd-gate')) await measureColdStart(runOn, controlPlanes, rounds)

    const selected = Object.entries(mechanisms).filter(([name]) => only.includes(name))
    const runsByVariant = new Map<string, FaultReport[]>()

    const drillVariant = async (
      name: string,
      faults: readonly string[],
      round: number,
    ): Promise<void> => {
      console.error(`round ${round}: ${name}`)
      const runs = await drill(file, faults, 1, join(root, `${name}-${round}`), [
        '--force-unhealthy',
      ])
      for (const fault of faults) {
        if (!buildOutageRow(fault, runs)) notMeasured(`${fault} in round ${round} of ${name}`)
      }
      runsByVariant.set(name, [...(runsByVariant.get(name) ?? []), ...runs])
    }

    for (let round = 1; selected.length > 0 && round <= rounds; round++) {
      await drillVariant('all', [...new Set(selected.flatMap(([, { faults }]) => faults))], round)
      for (const [name, mechanism] of selected) {
        await runOn(mechanism.machines, mechanism.off)
        await drillVariant(name, mechanism.faults, round)
        await runOn(mechanism.machines, mechanism.on)
      }

      const rows = selected.flatMap(([name, { faults }]) =>
        faults.flatMap((fault) =>
          ['all', name].map((variant) => {
            const cells = probes.map((probe) =>
              buildOutageRow(fault, runsByVariant.get(variant) ?? [], probe),
            )
            return [
              fault,
              variant === 'all' ? `with ${name}` : `without ${name}`,
              ...cells.map((row) => (row ? formatSpread(row.span) : '-')),
            ]
          }),
        ),
      )

      console.error('\nFrom the first to the last failure, milliseconds: median (least..most)')
      printColumns([['fault', '', ...probes], ...rows])
    }
  })
})
