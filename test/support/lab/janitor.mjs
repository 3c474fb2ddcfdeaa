// Cleans up after a file of lab tests. It waits until its standard input is closed, which happens
// even if the tests are killed. Arguments: the state directory, then names of labs.
import { rmSync } from 'node:fs'
import { removeLab } from '../../../dist/lab/remove.js'

const [stateRoot = '', ...labs] = process.argv.slice(2)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {})
process.stdin.resume()

process.stdin.on('end', async () => {
  for (const lab of labs) {
    await removeLab(lab, stateRoot).catch((error) =>
      console.error(`${lab} is not removed: ${error}`),
    )
  }

  rmSync(stateRoot, { recursive: true, force: true })
  process.exit(0)
})
