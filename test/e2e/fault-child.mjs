// Injects faults into machines of a lab, prints `broken`, and waits until it is killed. Arguments:
// cluster as JSON, state directory, milliseconds until the faults are reverted automatically, then
// FAULT=MACHINE pairs.
import { setTimeout as sleep } from 'node:timers/promises'
import { openFault } from '../../dist/drill/faults/inject/open-fault.js'
import { faultTable } from '../../dist/drill/faults/table.js'
import { openLab } from '../../dist/lab/lab.js'

const [json, stateRoot, undoAfterMs, ...pairs] = process.argv.slice(2)
const cluster = JSON.parse(json)
const lab = openLab(cluster, stateRoot)
const open = []

for (const pair of pairs) {
  const [id, name] = pair.split('=')
  const spec = faultTable.find((fault) => fault.id === id)
  const victims = cluster.machines.filter((machine) => machine.name === name)

  const one = await openFault(spec, victims, {
    cluster,
    fleet: lab.fleet,
    lab,
    id: `t-${id}`,
    undoAfterMs: Number(undoAfterMs),
  })

  await one.prepare()
  open.push(one)
}

await Promise.all(open.map((one) => one.inject()))

for (const machine of cluster.machines) {
  ;(
    await lab.fleet.dial(machine.address, 9999, { timeoutMs: 100 }).catch(() => undefined)
  )?.destroy()
}

for (const one of open) {
  const seen = await one.awaitEffect(10_000)
  if (!seen.proven) throw new Error(seen.says)
}

console.log('broken')
await sleep(600_000)
