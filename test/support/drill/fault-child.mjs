// Injects faults into machines of a lab, prints `broken`, and waits until it is killed. Arguments:
// cluster as JSON, state directory, milliseconds until the faults are reverted automatically, then
// FAULT=MACHINE pairs.
import { setTimeout as sleep } from 'node:timers/promises'
import { openFault } from '../../../dist/drill/faults/inject/open-fault.js'
import { faultTable } from '../../../dist/drill/faults/table.js'
import { openLab } from '../../../dist/lab/lab.js'

const [json, stateRoot, undoAfterMs, ...pairs] = process.argv.slice(2)
const cluster = JSON.parse(json)
const lab = openLab(cluster, stateRoot)
const faults = []

for (const pair of pairs) {
  const [id, name] = pair.split('=')
  const spec = faultTable.find((fault) => fault.id === id)
  const victims = cluster.machines.filter((machine) => machine.name === name)

  const fault = await openFault(spec, victims, {
    cluster,
    fleet: lab.fleet,
    lab,
    id: `t-${id}`,
    undoAfterMs: Number(undoAfterMs),
  })

  await fault.prepare()
  faults.push(fault)
}

await Promise.all(faults.map((fault) => fault.inject()))

for (const machine of cluster.machines) {
  ;(
    await lab.fleet.dial(machine.address, 9999, { timeoutMs: 100 }).catch(() => undefined)
  )?.destroy()
}

for (const fault of faults) {
  const effect = await fault.awaitEffect(10_000)
  if (!effect.proven) throw new Error(effect.says)
}

console.log('broken')
await sleep(600_000)
