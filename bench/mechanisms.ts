import { join } from 'node:path'
import { renderInitialClusterFile } from '../src/config/init.js'
import type { FaultReport } from '../src/drill/report/drill-report.js'
import { drill, inWords, quorate, rowOf } from './support/drills.js'
import { columns, notMeasured } from './support/figures.js'
import {
  coldStart,
  endedWatches,
  onMachinesOf,
  processorShare,
  restoredRoutes,
} from './support/on-machines.js'
import { withScratch } from './support/scratch.js'
import { chosenFrom, countFrom } from './support/settings.js'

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

const others = ['watches', 'etcd-gate', 'network-watch', 'processor']
const only = chosenFrom([...Object.keys(mechanisms), ...others])
const rounds = countFrom('QUORATE_BENCH_REPEAT', 3)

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
    const on = onMachinesOf(file)
    if (only.includes('processor')) await processorShare(on, ['cp-1', 'lb-1', 'lb-2', 'w-1'])
    if (only.includes('network-watch')) await restoredRoutes(on, controlPlanes)

    for (let round = 1; only.includes('watches') && round <= rounds; round++) {
      const kept = await endedWatches(on, endpoint)
      await on(balancers, sessions.off)

      const lost = await endedWatches(on, endpoint)
      await on(balancers, sessions.on)
      if (kept.length === 0) {
        notMeasured('watches: none ended, so none may have reached the frozen server')
      }
      console.error(
        `watches that ended, of 24: with sessions ${kept.length} after ${kept.join(' ')} ms, without ${lost.length} ${lost.join(' ')}`,
      )
    }

    if (only.includes('etcd-gate')) await coldStart(on, controlPlanes, rounds)

    const chosen = Object.entries(mechanisms).filter(([name]) => only.includes(name))
    const found = new Map<string, FaultReport[]>()

    const drillAs = async (
      name: string,
      faults: readonly string[],
      round: number,
    ): Promise<void> => {
      console.error(`round ${round}: ${name}`)
      const runs = await drill(file, faults, 1, join(root, `${name}-${round}`), [
        '--force-unhealthy',
      ])
      for (const fault of faults) {
        if (!rowOf(fault, runs)) notMeasured(`${fault} in round ${round} of ${name}`)
      }
      found.set(name, [...(found.get(name) ?? []), ...runs])
    }

    for (let round = 1; chosen.length > 0 && round <= rounds; round++) {
      await drillAs('all', [...new Set(chosen.flatMap(([, { faults }]) => faults))], round)
      for (const [name, one] of chosen) {
        await on(one.machines, one.off)
        await drillAs(name, one.faults, round)
        await on(one.machines, one.on)
      }

      const rows = chosen.flatMap(([name, { faults }]) =>
        faults.flatMap((fault) =>
          ['all', name].map((which) => {
            const cells = probes.map((probe) => rowOf(fault, found.get(which) ?? [], probe))
            return [
              fault,
              which === 'all' ? `with ${name}` : `without ${name}`,
              ...cells.map((row) => (row ? inWords(row.span) : '-')),
            ]
          }),
        ),
      )

      console.error('\nFrom the first to the last failure, milliseconds: median (least..most)')
      columns([['fault', '', ...probes], ...rows])
    }
  })
})
