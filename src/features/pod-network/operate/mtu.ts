import type { ChangeContext } from '../../../operate/change/context.js'
import { getPodMtu, getPodNetworkMode, usesOwnPlugin } from '../model.js'

/** A pod gets its MTU when it starts. Until it is recreated, its node tells it the path's MTU. */
export const noteMtuChange = ({ target: { cluster }, baseline, options }: ChangeContext): void => {
  const [running] = baseline.files
  if (!running || usesOwnPlugin(cluster)) return
  if (getPodNetworkMode(running) !== getPodNetworkMode(cluster)) return
  if (getPodMtu(running) === getPodMtu(cluster)) return

  const text = `new pods get the MTU ${getPodMtu(cluster)}. Running pods keep theirs until you recreate them`
  options.emit({ type: 'note', level: 'warning', text })
}
