import type { VNode } from 'preact'
import { plural } from '../../drill/report/format.js'
import { drawMap } from '../../drill/report/html/map.js'
import type { Snapshot, WatchedMachine } from '../../model/snapshot.js'
import { Collapsible, useWidth } from './components.js'
import {
  buildClusterDrawing,
  buildMachineTile,
  getMachineVersion,
  listUnhealthyReasons,
} from './tiles.js'
import { type Clock, isStale } from './time.js'

interface Props {
  snapshot: Snapshot
  clock: Clock
}

const columnTitles = ['Machine', 'Address', 'Zone', 'Roles', 'Version', 'State', 'If it fails']

const describeImpact = (
  machine: WatchedMachine,
  { snapshot: { impact }, clock }: Props,
): string => {
  if (impact === undefined || isStale(impact, clock)) return 'not known'

  const domain = impact.domains.find(({ type, name }) => type === 'node' && name === machine.name)
  if (domain) return domain.summary
  return machine.node ? 'not known' : 'it runs no pods'
}

const MachineTable = ({ snapshot, clock }: Props): VNode => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
  <div class="scroll" tabIndex={0}>
    <table>
      <thead>
        <tr>
          {columnTitles.map((title) => (
            <th key={title}>{title}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {snapshot.machines.map((machine) => (
          <tr key={machine.name}>
            <th>{machine.name}</th>
            <td>{machine.address}</td>
            <td>{machine.zone}</td>
            <td>{machine.roles.join(', ')}</td>
            <td>
              {[getMachineVersion(machine), machine.etcd?.version && `etcd ${machine.etcd.version}`]
                .filter(Boolean)
                .join(', ')}
            </td>
            <td>
              {[
                ...buildMachineTile(machine, snapshot, clock).chips.map((chip) => chip.text),
                ...listUnhealthyReasons(machine),
              ].join(', ')}
            </td>
            <td>{describeImpact(machine, { snapshot, clock })}</td>
          </tr>
        ))}
      </tbody>
    </table>
  </div>
)

/** The topology map, with the same data as a collapsible table. */
export const Machines = ({ snapshot, clock }: Props): VNode => {
  const [element, width] = useWidth()
  // The map is built as Markup, so all text in it is escaped. The DOM is only updated when the SVG
  // changes.
  const svg = width === 0 ? '' : drawMap({ ...buildClusterDrawing(snapshot, clock), width }).text
  return (
    <section class="card" aria-label="Topology">
      <div ref={element} dangerouslySetInnerHTML={{ __html: svg }} />
      <Collapsible summary={`${plural(snapshot.machines.length, 'machine')} as a table`}>
        {() => <MachineTable snapshot={snapshot} clock={clock} />}
      </Collapsible>
    </section>
  )
}
