// Freezes, thaws or powers off a lab machine, like a drill. Arguments: name of the cluster, freeze
// | thaw | powerOff, name of the machine.
import { findTarget } from '../../../dist/operate/access/find-target.js'

const [cluster, operation, machine] = process.argv.slice(2)
const { provider, fleet } = await findTarget(cluster, () => {})
await provider.faultAccess.lab[operation](machine)
await fleet.close()
