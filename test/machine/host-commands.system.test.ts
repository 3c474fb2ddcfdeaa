import { readdirSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { expect, it } from 'vitest'
import { listInstalledBinaryPaths } from '../../src/bundle/pins.js'
import { faultTable } from '../../src/drill/faults/table.js'
import {
  auxiliaryGroups,
  baseGroups,
  conditionalCommands,
  listCommands,
  nginxGroup,
  prerequisiteGroups,
} from '../../src/machine/host-commands.js'
import { packageFile } from '../../src/package.js'
import { managers } from '../../src/virtual-ip/managers.js'
import { listInlineScripts, listPerlCommands } from '../support/inline-scripts.js'
import { listShellCommands } from '../support/shell-commands.js'

/** Their scripts run on the operator's computer, or are only shown. */
const localDirectories = /^(lab|bundle|cli|doctor|dashboard|drill\/report|model|log-filter)\//

const readFiles = (directory: string, extension: string) =>
  readdirSync(packageFile(directory), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith(extension) && !localDirectories.test(path))
    .map((path) => `${directory}/${path}`)
    .map((path) => ({ path, text: readFileSync(packageFile(path), 'utf8') }))

const declared = [
  ...listCommands([...prerequisiteGroups, ...baseGroups, ...auxiliaryGroups, nginxGroup]),
  ...Object.values(conditionalCommands).flat(),
  ...managers.flatMap(({ packages }) => [...packages.binaries, ...(packages.tools ?? [])]),
  ...listInstalledBinaryPaths(),
].map((path) => basename(path))

it.each([
  ['x=$(jq . | bc) # rsync\necho "not wget"', 'jq bc'],
  ['cat <<END\nwget $(hostname)\nEND', 'cat hostname'],
  ['timeout -s KILL "$n" /usr/bin/jq', 'timeout jq'],
  ["flock lock sh -c 'xargs -r jq'", 'flock sh xargs jq'],
  ["trap 'jq' EXIT; find . -exec bc {} +", 'jq find bc'],
  ['retry() { shift; "$@"; }; retry often jq', 'jq'],
  ['command -v jq', ''],
])('finds the commands of %j', (script, commands) => {
  expect(listShellCommands([script])[0].join(' ')).toBe(commands)
})

it('finds commands in TypeScript and Perl', () => {
  const scripts = listInlineScripts([
    "export const render = () => ['jq .', 'bc'].join('\\n')",
    "import { render } from './a.js'; const text = render(); host.sh(text); host.exec(['xz', 'a'])",
    "const unit = 'ExecStart=-/usr/bin/rsync a b'",
  ])

  expect(listShellCommands(scripts.flat()).flat()).toEqual(['jq', 'bc', 'xz', 'rsync'])
  expect(listPerlCommands("`jq`; system('bc'); # `xz`")).toEqual(['jq', 'bc'])
})

it('declares every command that a script calls on a machine', () => {
  const sources = readFiles('src', '.ts')
  const inline = listInlineScripts(sources.map(({ text }) => text)).flatMap((texts, i) =>
    texts.map((text) => ({ path: sources[i].path, text })),
  )
  const scripts = [...readFiles('guest', '.sh'), ...inline]

  const shellCalls = listShellCommands(scripts.map(({ text }) => text)).flatMap((commands, i) =>
    commands.map((command) => [command, scripts[i].path]),
  )
  const perlCalls = readFiles('guest', '.pl').flatMap(({ path, text }) =>
    listPerlCommands(text).map((command) => [command, path]),
  )
  const calls = [...shellCalls, ...perlCalls]

  expect(calls).toContainEqual(['tar', 'guest/services/backup.sh'])
  expect(calls).toContainEqual(['timeout', 'src/machine/remote-command.ts'])
  expect(calls.filter(([command]) => !declared.includes(command))).toEqual([])
}, 300_000)

it('lets a drill test for the commands that only its faults need', () => {
  expect(faultTable.flatMap(({ tools = [] }) => tools)).toEqual(
    expect.arrayContaining([...conditionalCommands.drill]),
  )
})
