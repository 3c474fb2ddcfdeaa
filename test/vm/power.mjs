// Freezes, thaws or powers off a lab machine, like a drill. Arguments: name of the cluster, freeze
// | thaw | powerOff, name of the machine.
import { findTarget } from '../../dist/operate/access/find-target.js'

const [cluster, verb, machine] = process.argv.slice(2)
const { provider, fleet } = await findTarget(cluster, () => {})
await provider.faultAccess.lab[verb](machine)
await fleet.close()
