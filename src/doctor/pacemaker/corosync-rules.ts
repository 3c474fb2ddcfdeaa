// Doctor rules for corosync.conf. Corosync provides membership and quorum to Pacemaker.

import { type Analyzer, locateLine, type ParsedFile, type Rule, type Site } from '../analyzer.js'
import { confirmFirst } from '../correction.js'
import { corosyncReader, type ParsedCorosyncConfig } from './corosync.js'
import { pacemakerHasEndpoint } from './hosts.js'

/** Leaves out Corosync clusters that are known not to manage the API's virtual IP. */
const listRelevantConfigs = ({ discovery, read }: Site): ParsedFile<ParsedCorosyncConfig>[] =>
  read(corosyncReader).filter(
    ({ file }) =>
      !discovery.endpoint ||
      discovery.hosts.some(
        (host) => host.name === file.host && pacemakerHasEndpoint(discovery, host),
      ),
  )

const syntax: Rule = {
  id: 'corosync/syntax',
  title: 'Corosync cannot read its file',
  explanation: `Each line of corosync.conf opens a section, sets one value or closes a section. A comment needs a line of its own. Doctor checks
only this structure; corosync -t also checks the values.`,
  *check(site) {
    for (const { file, config } of listRelevantConfigs(site)) {
      if (config.broken) {
        yield {
          ...locateLine(file, config.broken.line),
          message: config.broken.text,
          consequence:
            'Corosync does not start with this file, and Pacemaker does not start without Corosync.',
          harm: 'cannot-start',
          correction: ['# Correct the line, and check the file:', 'corosync -t'],
        }
      }
    }
  },
}

const unencrypted: Rule = {
  id: 'corosync/unencrypted',
  title: 'Corosync traffic is not encrypted',
  explanation: `Corosync 3 neither authenticates nor encrypts its traffic unless its file says so, and the example of Debian's package turns both
off. Pacemaker sends its whole configuration through it, with the passwords of fence devices, and obeys what it receives.
Only the transport knet can encrypt.`,
  *check(site) {
    for (const { file, config } of listRelevantConfigs(site)) {
      const getTotemValue = (name: string) => config.values.get(`totem.${name}`)
      const isDisabled = (name: string): boolean =>
        getTotemValue(name)
          ? getTotemValue(name)?.text === 'none'
          : getTotemValue('secauth')?.text !== 'on'

      if (config.broken || !isDisabled('crypto_cipher')) continue

      const isUnauthenticated = isDisabled('crypto_hash')
      yield {
        ...locateLine(
          file,
          (getTotemValue('crypto_cipher') ?? getTotemValue('secauth') ?? config.values.get('totem'))
            ?.line ?? 1,
        ),
        message: `Corosync traffic is ${isUnauthenticated ? 'neither authenticated nor' : 'not'} encrypted.`,
        consequence: `Whoever is on this network can read the configuration of Pacemaker${isUnauthenticated ? ', and can pose as a node to change it' : ''}.`,
        harm: isUnauthenticated ? 'exposes-data' : undefined,
        correction: [
          confirmFirst(
            'sha256sum /etc/corosync/authkey',
            'prints the same on all nodes',
            'Corosync does not start; corosync-keygen creates a key',
          ),
          'transport: knet',
          'crypto_cipher: aes256',
          'crypto_hash: sha256',
          '# Restart all nodes together, with Pacemaker in maintenance mode.',
        ],
      }
    }
  },
}

const describeMembers = ({ members }: ParsedCorosyncConfig): string[] =>
  members.map(({ name, id, address, votes }) =>
    [name, address, id && `id ${id}`, votes !== 1 && `${votes} votes`].filter(Boolean).join(' '),
  )

const nodesDiffer: Rule = {
  id: 'corosync/nodes-differ',
  title: 'Corosync nodes have different node lists',
  explanation: `Each node counts the majority from its own list, and knet accepts traffic only from the nodes in it. Lists differ after a node
was added or removed on some hosts only.`,
  *check(site) {
    const files = listRelevantConfigs(site)
    for (const { file, config } of files) {
      const reference = files.find((candidate) =>
        candidate.config.members.some(({ address }) =>
          config.members.some((member) => member.address === address),
        ),
      )
      if (!reference || reference.file.host === file.host) continue

      const localNodes = describeMembers(config)
      const referenceNodes = describeMembers(reference.config)
      const differences = [
        ...localNodes.filter((node) => !referenceNodes.includes(node)),
        ...referenceNodes.filter((node) => !localNodes.includes(node)),
      ]
      if (differences.length > 0) {
        yield {
          ...locateLine(file, config.values.get('nodelist')?.line ?? 1),
          message: `The list of nodes differs from that of ${reference.file.host ?? reference.file.path} in: ${differences.join('; ')}.`,
          consequence:
            'A node may be unable to join, and the nodes can disagree about who has the majority.',
          correction: ['# Give all nodes the same file, and load it:', 'corosync-cfgtool -R'],
        }
      }
    }
  },
}

export const corosyncAnalyzer: Analyzer = {
  ...corosyncReader,
  rules: [syntax, unencrypted, nodesDiffer],
}
