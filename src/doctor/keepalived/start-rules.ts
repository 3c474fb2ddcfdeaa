// Doctor rules for keepalived settings that make the virtual IP unusable: an instance that does not
// start, dropped packets, or the wrong interface.

import { isInSubnet, parseAddress, parseCidr } from '../../base/ipv4.js'
import type { Rule } from '../analyzer.js'
import type { Mistake } from '../finding.js'
import { findDroppingLines } from './accept-mode.js'
import {
  type Balancer,
  listApiBalancers,
  listVrrpBalancers,
  locateBlock,
  locateKeyword,
} from './balancers.js'
import { type Block, beginsTopLevelBlock, findBlocks, findLastBlock } from './blocks.js'
import { createBlockEdits } from './edits.js'
import { getLineAddress, isAddress, isPlaceholder } from './instance.js'
import { keepalivedReader } from './reader.js'

type StartupProblem = Omit<Mistake, 'consequence' | 'harm'>

const withoutSemicolon = ({ words }: Block): string => words.join(' ').replace(/[;,]$/, '')

/** True if no lines of the instance are hidden, so that a keyword that is not found is missing. */
const isFullyKnown = ({ instance, config }: Balancer): boolean =>
  !config.partial && !instance.block.children.some(({ words }) => isPlaceholder(words[0] ?? ''))

function* checkRouterId(balancer: Balancer): Iterable<StartupProblem> {
  const { instance } = balancer
  const lines = instance.block.children
  const routerIdLine = findLastBlock(lines, 'virtual_router_id')
  if (
    instance.routerId === undefined &&
    (routerIdLine ? /^-?\d+[;,]?$/.test(routerIdLine.words[1] ?? '') : isFullyKnown(balancer))
  ) {
    yield {
      ...locateKeyword(balancer, 'virtual_router_id'),
      message: `The instance ${instance.name} has no virtual_router_id from 1 to 255.`,
      correction: [
        '# The same number on every balancer, which no other VRRP router on the network uses.',
        routerIdLine?.words[1]?.endsWith(';')
          ? withoutSemicolon(routerIdLine)
          : 'virtual_router_id 61',
      ],
    }
  }
}

function* checkInterface(balancer: Balancer): Iterable<StartupProblem> {
  const { instance } = balancer
  const lines = instance.block.children
  const interfaceLine = findLastBlock(lines, 'interface')
  if (
    !interfaceLine &&
    isFullyKnown(balancer) &&
    !findLastBlock(lines, 'unicast_src_ip') &&
    !findLastBlock(lines, 'use_vmac')
  ) {
    yield {
      ...locateBlock(instance.block),
      message: `The instance ${instance.name} names no interface.`,
      correction: ['interface eth0 # the one in the network of the virtual IP'],
    }
  }

  if (interfaceLine?.words[1]?.endsWith(';')) {
    yield {
      ...locateBlock(interfaceLine),
      message: 'The semicolon becomes a part of the name of the interface.',
      correction: createBlockEdits(locateBlock(interfaceLine)).replace(
        interfaceLine,
        withoutSemicolon(interfaceLine),
      ),
    }
  }
}

function* checkAddresses({ instance }: Balancer): Iterable<StartupProblem> {
  const [firstAddress] = instance.addressLines
  // Installation scripts have placeholders such as 10.0.0.x, so only numeric values count as
  // invalid.
  const areAllInvalid = instance.addressLines.every(
    (line) =>
      /^\d+(\.\d+){2,}[;,]?$/.test(getLineAddress(line)) && !isAddress(getLineAddress(line)),
  )
  if (firstAddress && areAllInvalid) {
    yield {
      ...locateBlock(firstAddress),
      message: `${firstAddress.words[0]} is not an IP address.`,
      correction: [
        isAddress(getLineAddress(firstAddress).slice(0, -1)) &&
        /[;,]$/.test(getLineAddress(firstAddress))
          ? withoutSemicolon(firstAddress)
          : '# Write the virtual IP as four numbers from 0 to 255.',
      ],
    }
  }
}

function* checkStrictMode(balancer: Balancer): Iterable<StartupProblem> {
  const { instance } = balancer
  if (instance.strict && instance.peers.length > 0) {
    yield {
      ...locateKeyword(balancer, 'unicast_peer'),
      message: 'Strict mode does not allow unicast peers.',
      correction: ['# In the instance, or remove vrrp_strict from global_defs:', 'strict_mode off'],
    }
  }
}

function* checkDuplicateRouterId(balancer: Balancer): Iterable<StartupProblem> {
  const { instance, config } = balancer
  const duplicate = config.instances.find(
    (other) =>
      other.routerId === instance.routerId &&
      other.interface === instance.interface &&
      other.name !== instance.name,
  )

  const sharesFamily =
    duplicate?.addresses[0]?.includes(':') === instance.addresses[0]?.includes(':')
  const useDefaultMulticast = [instance, duplicate].every(
    (candidate) =>
      candidate?.peers.length === 0 && !findLastBlock(candidate.block.children, 'mcast_dst_ip'),
  )
  if (
    duplicate &&
    sharesFamily &&
    useDefaultMulticast &&
    instance.routerId !== undefined &&
    !isPlaceholder(instance.interface ?? '') &&
    duplicate.at.line < instance.at.line
  ) {
    yield {
      ...locateKeyword(balancer, 'virtual_router_id'),
      message: `The instances ${duplicate.name} and ${instance.name} have the same virtual_router_id on one interface.`,
      correction: [`virtual_router_id ${(instance.routerId % 255) + 1}`],
    }
  }
}

/** The conditions under which keepalived exits at startup, or runs without the address. */
function* findStartupProblems(balancer: Balancer): Iterable<StartupProblem> {
  yield* checkRouterId(balancer)
  yield* checkInterface(balancer)
  yield* checkAddresses(balancer)
  yield* checkStrictMode(balancer)
  yield* checkDuplicateRouterId(balancer)
}

const broken: Rule = {
  id: 'keepalived/broken',
  title: 'keepalived does not start, or never takes the address',
  explanation:
    'keepalived skips most mistakes with a line in its log, but an instance needs a router ID, an interface and a valid address. A ' +
    'semicolon is a part of the value before it. A missing or extra brace moves the following lines into another block.',
  *check(site) {
    const describeEffect = (name: string) => ({
      harm: 'cannot-start' as const,
      consequence: `keepalived on ${name} never takes the virtual IP.`,
    })

    for (const { file, config: configs } of site.read(keepalivedReader)) {
      for (const { top, partial, instances } of configs) {
        const name = file.host ?? 'this balancer'
        const nestedInstances = top
          .filter(({ words }) => beginsTopLevelBlock(words[0] ?? ''))
          .flatMap((outer) =>
            findBlocks(outer.children, 'vrrp_instance').map((inner) => ({ outer, inner })),
          )

        const mayHideBraces = partial || /\{[%{]|<%/.test(file.text)
        for (const { outer, inner } of mayHideBraces ? [] : nestedInstances) {
          yield {
            ...locateBlock(inner),
            message: `The block ${outer.words[0]} of line ${outer.line} is not closed before this instance.`,
            ...describeEffect(name),
            correction: ['}', `${inner.words.join(' ')} {`],
          }
        }

        const strayBlock = findLastBlock(top, 'virtual_ipaddress')
        if (
          strayBlock &&
          !partial &&
          instances.some(({ addressLines }) => addressLines.length === 0)
        ) {
          yield {
            ...locateBlock(strayBlock),
            message: 'This block is outside the instance, because an earlier brace has closed it.',
            ...describeEffect(name),
            correction: [
              '# Remove the extra closing brace, or correct the unknown keyword whose block it ends.',
            ],
          }
        }
      }
    }

    for (const balancer of listVrrpBalancers(site)) {
      for (const problem of findStartupProblems(balancer)) {
        yield { ...problem, ...describeEffect(balancer.name) }
      }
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
    for (const balancer of listApiBalancers(site)) {
      const [cause] = findDroppingLines(balancer)
      if (!cause || balancer.instance.priority === 255) continue

      yield {
        ...locateBlock(cause),
        message: `With ${cause.words[0]}, keepalived adds a firewall rule that drops packets for the virtual IP.`,
        consequence: `While ${balancer.name} holds the virtual IP, no client reaches it.`,
        harm: 'cuts-normal-use',
        correction: createBlockEdits(locateBlock(cause)).remove(cause),
      }
    }
  },
}

const wrongInterface: Rule = {
  id: 'keepalived/wrong-interface',
  title: 'The virtual IP is on an interface of another network',
  explanation:
    'A new holder announces the address on the interface that has it. If the clients are in the network of another interface, they ' +
    'miss the announcement and use the previous holder until their ARP entry expires.',
  *check(site) {
    for (const balancer of listApiBalancers(site)) {
      for (const line of balancer.instance.addressLines) {
        const { instance, live } = balancer
        const address = getLineAddress(line)
        const interfaceName = line.words.includes('dev')
          ? line.words[line.words.indexOf('dev') + 1]
          : instance.interface

        const matchingInterfaces = Object.entries(live?.addresses ?? {})
          .filter(([, subnets]) =>
            subnets.some(
              (subnet) => !subnet.startsWith(`${address}/`) && isInSubnet(address, subnet),
            ),
          )
          .map(([name]) => name)

        if (
          matchingInterfaces.length > 0 &&
          !matchingInterfaces.includes(interfaceName ?? '') &&
          !findLastBlock(instance.block.children, 'use_vmac')
        ) {
          yield {
            ...locateBlock(line),
            message: `${address} is in the network of ${matchingInterfaces[0]}, but keepalived puts it on ${interfaceName}.`,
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
            correction: [`${line.words[0]} dev ${matchingInterfaces[0]}`],
          }
        }

        const { source = '' } = instance
        const subnet = parseCidr(line.words[0] ?? '')
        if (
          !live &&
          subnet &&
          subnet.length < 31 &&
          interfaceName === instance.interface &&
          parseAddress(source) &&
          !isInSubnet(source, line.words[0] ?? '')
        ) {
          yield {
            ...locateBlock(line),
            message: `${line.words[0]} is not in the network of ${source}, the address of this machine on ${interfaceName}.`,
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
