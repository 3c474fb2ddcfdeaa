// Backs up a healthy cluster, upgrades it, and tests that it still survives the loss of its etcd
// leader:
//   node examples/upgrade.mjs cluster.yaml /mnt/backups
import { backup, drill, status, upgrade } from 'quorate'

const [file = 'cluster.yaml', directory = '.'] = process.argv.slice(2)

const { cluster, checks } = await status(file)
const failing = checks.filter((check) => check.verdict !== 'True')

if (failing.length > 0) {
  throw new Error(`not healthy: ${failing.map((check) => check.evidence).join('; ')}`)
}

const { place, name } = await backup(file, directory)
console.log(`to return to this state: restore('${place}/${name}', { confirm: '${cluster.name}' })`)

const { from, to } = await upgrade(file)
console.log(`upgraded from ${from} to ${to}`)

const { report } = await drill(file, {
  select: { only: ['etcd-leader-kill'] },
  confirm: cluster.name,
})

for (const fault of report.faults) console.log(`${fault.verdict}  ${fault.title}`)
