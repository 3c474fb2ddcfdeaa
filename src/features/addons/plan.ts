import { nodes } from '../../model/cluster.js'
import { all, phase, type Stage, same } from '../../plan/phases.js'

/** An add-on can be the network plugin, so it waits neither for Ready nodes nor for checks. */
const apiPrerequisites = [
  all('control-plane/answer'),
  all('balancer/start'),
  all('balancer/external'),
  all('cluster/nodes'),
  all('cluster/nodes-first'),
  all('images/load'),
]

/**
 * Only for clusters that have or had add-ons. Only the removal of a component depends on these, so
 * a broken add-on stops no other work.
 */
export const addonStage: Stage = {
  id: 'addons',
  title: 'Add-ons',
  phases: [
    // Pods must not use an image before the nodes have it.
    phase('addons/built-in', 'the built-in add-ons are ready', 'cluster', [
      all('machines/install'),
      all('cluster/objects'),
      all('cluster/nodes'),
    ]),
    phase(
      'addons/volumes',
      'the users of the host cannot read local volumes',
      nodes,
      [same('machines/configure')],
      { applies: ({ addons }) => addons?.localStorage === true },
    ),
    phase('addons/manifests', 'your manifests are applied and ready', 'cluster', apiPrerequisites),
    phase('addons/charts', 'your charts are installed and ready', 'cluster', apiPrerequisites),
  ],
}

/** Only for a change that disables a component which a manifest or a chart may replace. */
export const componentRemovalStage: Stage = {
  id: 'replaced',
  title: 'Disabled components',
  phases: [
    phase('addons/replaced', 'the disabled components are removed', 'cluster', [
      all('cluster/objects'),
      all('addons/manifests'),
      all('addons/charts'),
    ]),
  ],
  // The checks must pass without the component.
  delays: { 'claims/hold': [all('addons/replaced')] },
}
