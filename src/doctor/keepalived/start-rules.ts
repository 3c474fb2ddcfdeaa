import { parseAddress, parseCidr, within } from '../../base/ipv4.js'
import type { Mistake } from '../finding.js'
import type { Rule } from '../program.js'
import { findDroppingLines } from './accept-mode.js'
import { apiBalancersOf, at, type Balancer, balancersOf, lineOf } from './balancers.js'
import { allOf, type Block, beginsTopLevelBlock, lastOf } from './blocks.js'
import { editsAt } from './edits.js'
import { addressIn, isAddress, isPlaceholder } from './instance.js'
import { keepalivedReader } from './reader.js'

type Flaw = Omit<Mistake, 'consequence' | 'harm'>

const withoutSemicolon = ({ words }: Block): string => words.join(' ').replace(/[;,]$/, '')

/** The conditions under which keepalived ends at its start, or runs without the address. */
function* flawsOf(balancer: Balancer): Iterable<Flaw> {
  const { instance, config } = balancer
  const lines = instance.block.children
  const isWhole = !config.partial && !lines.some(({ words }) => isPlaceholder(words[0] ?? ''))
  const id = lastOf(lines, 'virtual_router_id')
  if (instance.routerId === undefined && (id ? /^-?\d+[;,]?$/.test(id.words[1] ?? '') : isWhole)) {
    yield {
      ...lineOf(balancer, 'virtual_router_id'),
      message: `The instance ${instance.name} has no virtual_router_id from 1 to 255.`,
      correction: [
        '# The same number on every balancer, which no other VRRP router on the network uses.',
        id?.words[1]?.endsWith(';') ? withoutSemicolon(id) : 'virtual_router_id 61',
      ],
    }
  }

  const device = lastOf(lines, 'interface')
  if (!device && isWhole && !lastOf(lines, 'unicast_src_ip') && !lastOf(lines, 'use_vmac')) {
    yield {
      ...at(instance.block),
      message: `The instance ${instance.name} names no interface.`,
      correction: ['interface eth0 # the one in the network of the virtual IP'],
    }
  }

  if (device?.words[1]?.endsWith(';')) {
    yield {
      ...at(device),
      message: 'The semicolon becomes a part of the name of the interface.',
      correction: editsAt(at(device)).replace(device, withoutSemicolon(device)),
    }
  }

  const [first] = instance.addressLines
  // Templates of installation scripts have words such as 10.0.0.x, so only digits count as a failed
  // address.
  if (
    first &&
    instance.addressLines.every(
      (line) => /^\d+(\.\d+){2,}[;,]?$/.test(addressIn(line)) && !isAddress(addressIn(line)),
    )
  ) {
    yield {
      ...at(first),
      message: `${first.words[0]} is not an IP address.`,
      correction: [
        isAddress(addressIn(first).slice(0, -1)) && /[;,]$/.test(addressIn(first))
          ? withoutSemicolon(first)
          : '# Write the virtual IP as four numbers from 0 to 255.',
      ],
    }
  }

  if (instance.strict && instance.peers.length > 0) {
    yield {
      ...lineOf(balancer, 'unicast_peer'),
      message: 'Strict mode does not allow unicast peers.',
      correction: ['# In the instance, or remove vrrp_strict from global_defs:', 'strict_mode off'],
    }
  }

  const twin = config.instances.find(
    (other) =>
      other.routerId === instance.routerId &&
      other.interface === instance.interface &&
      other.name !== instance.name,
  )

  const sharesFamily = twin?.addresses[0]?.includes(':') === instance.addresses[0]?.includes(':')
  const isPlain = [instance, twin].every(
    (one) => one?.peers.length === 0 && !lastOf(one.block.children, 'mcast_dst_ip'),
  )
  if (
    twin &&
    sharesFamily &&
    isPlain &&
    instance.routerId !== undefined &&
    !isPlaceholder(instance.interface ?? '') &&
    twin.at.line < instance.at.line
  ) {
    yield {
      ...lineOf(balancer, 'virtual_router_id'),
      message: `The instances ${twin.name} and ${instance.name} have the same virtual_router_id on one interface.`,
      correction: [`virtual_router_id ${(instance.routerId % 255) + 1}`],
    }
  }
}

const broken: Rule = {
  id: 'keepalived/broken',
  title: 'keepalived does not start, or never takes the address',
  explanation:
    'keepalived skips most mistakes with a line in its log, but an instance needs a router ID, an interface and a valid address. A ' +
    'semicolon is a part of the value before it. A missing or extra brace moves the following lines into another block.',
  *check(site) {
    const effect = (name: string) => ({
      harm: 'cannot-start' as const,
      consequence: `keepalived on ${name} never takes the virtual IP.`,
    })

    for (const { file, config: configs } of site.read(keepalivedReader)) {
      for (const { top, partial, instances } of configs) {
        const name = file.host ?? 'this balancer'
        const lost = top
          .filter(({ words }) => beginsTopLevelBlock(words[0] ?? ''))
          .flatMap((outer) =>
            allOf(outer.children, 'vrrp_instance').map((inner) => ({ outer, inner })),
          )

        for (const { outer, inner } of partial || /\{[%{]|<%/.test(file.text) ? [] : lost) {
          yield {
            ...at(inner),
            message: `The block ${outer.words[0]} of line ${outer.line} is not closed before this instance.`,
            ...effect(name),
            correction: ['}', `${inner.words.join(' ')} {`],
          }
        }

        const stray = lastOf(top, 'virtual_ipaddress')
        if (stray && !partial && instances.some(({ addressLines }) => addressLines.length === 0)) {
          yield {
            ...at(stray),
            message: 'This block is outside the instance, because an earlier brace has closed it.',
            ...effect(name),
            correction: [
              '# Remove the extra closing brace, or correct the unknown keyword whose block it ends.',
            ],
          }
        }
      }
    }

    for (const balancer of balancersOf(site)) {
      for (const flaw of flawsOf(balancer)) yield { ...flaw, ...effect(balancer.name) }
    }
  },
}

const dropsTraffic: Rule = {
  id: 'keepalived/drops-traffic',
  title: 'The holder drops packets for the virtual IP',
  explanation:
    'In strict mode, and with no_accept, only a machine with priority 255 accepts packets for the address. On the others, keepalived ' +
    'adds a firewall rule that drops them. That suits a router, not a load balancer. The sample file of many packages has vrrp_strict.',
  *check(site) {
    for (const balancer of apiBalancersOf(site)) {
      const [cause] = findDroppingLines(balancer)
      if (!cause || balancer.instance.priority === 255) continue

      yield {
        ...at(cause),
        message: `With ${cause.words[0]}, keepalived adds a firewall rule that drops packets for the virtual IP.`,
        consequence: `While ${balancer.name} holds the virtual IP, no client reaches it.`,
        harm: 'cuts-normal-use',
        correction: editsAt(at(cause)).remove(cause),
      }
    }
  },
}

const contains = (subnet: string, address: string): boolean => {
  const range = parseCidr(subnet)
  return range !== undefined && within(parseAddress(address) ?? -1, range)
}

const wrongInterface: Rule = {
  id: 'keepalived/wrong-interface',
  title: 'The virtual IP is on an interface of another network',
  explanation:
    'A new holder announces the address on the interface that has it. If the clients are in the network of another interface, they ' +
    'miss the announcement and use the previous holder until their ARP entry expires.',
  *check(site) {
    for (const balancer of apiBalancersOf(site)) {
      for (const line of balancer.instance.addressLines) {
        const { instance, live } = balancer
        const address = addressIn(line)
        const named = line.words.includes('dev')
          ? line.words[line.words.indexOf('dev') + 1]
          : instance.interface

        const fitting = Object.entries(live?.addresses ?? {})
          .filter(([, subnets]) =>
            subnets.some(
              (subnet) => !subnet.startsWith(`${address}/`) && contains(subnet, address),
            ),
          )
          .map(([name]) => name)

        if (
          fitting.length > 0 &&
          !fitting.includes(named ?? '') &&
          !lastOf(instance.block.children, 'use_vmac')
        ) {
          yield {
            ...at(line),
            message: `${address} is in the network of ${fitting[0]}, but keepalived puts it on ${named}.`,
            consequence: `If the virtual IP moves to ${balancer.name}, clients miss that until their ARP entry expires, after 15 to 60 s on Linux.`,
            outages: [
              {
                fault: 'holder-power',
                span: {
                  lowMs: 15_000,
                  highMs: 60_000,
                  because: 'the ARP entries of the clients expire',
                },
              },
            ],
            correction: [`${line.words[0]} dev ${fitting[0]}`],
          }
        }

        const { source = '' } = instance
        const subnet = parseCidr(line.words[0] ?? '')
        if (
          !live &&
          subnet &&
          subnet.length < 31 &&
          named === instance.interface &&
          parseAddress(source) &&
          !contains(line.words[0] ?? '', source)
        ) {
          yield {
            ...at(line),
            message: `${line.words[0]} is not in the network of ${source}, the address of this machine on ${named}.`,
            consequence:
              'Clients reach the virtual IP only if that network is on the same link, or is routed to it.',
            correction: [
              `# Use a free address in the network of ${source}, or name the right interface with dev.`,
            ],
          }
        }
      }
    }
  },
}

export const startRules: readonly Rule[] = [broken, dropsTraffic, wrongInterface]
