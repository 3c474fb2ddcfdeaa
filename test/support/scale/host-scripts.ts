// What the scripts of guest/ print and change on a simulated worker. A script that is missing here
// fails the test, so add it when quorate begins to run it on workers.

import { missingFileStatus } from '../../../src/machine/remote-command.js'
import { unpackScript } from '../../../src/machine/write-files.js'
import { listConnectionResults } from '../pod-connections.js'
import { type Host, versionsPath } from './host.js'
import { answerCommands } from './host-commands.js'
import { readParameters, readWord } from './shell-words.js'

export interface Answer {
  exit?: number
  stdout?: string
  stderr?: string
}

/** Returns the lines of the output. */
type Script = (host: Host, parameters: Record<string, string>) => string[] | undefined

const freeBytes = 100 * 1024 ** 3
const toList = (text = ''): string[] => text.split(/\s+/).filter(Boolean)
const toBase64 = (host: Host, path: string): string =>
  host.files.get(path).content.toString('base64')
const hasNothingToReport: Script = () => []

const printMachineFacts: Script = (host, { files, folders, present, units }) => {
  const clock = `clock ${Date.now()}000000`
  const addresses = [
    { ifname: 'host0', addr_info: [{ family: 'inet', local: host.address, prefixlen: 24 }] },
  ]
  const hashedPaths = [
    ...toList(files).filter((path) => host.files.has(path)),
    ...toList(folders).flatMap((path) => host.list(path)),
  ]

  return [
    clock,
    `hostname ${host.name}`,
    'kernel 6.12.0',
    `processor ${process.arch === 'x64' ? 'x86_64' : 'aarch64'}`,
    'os Debian GNU/Linux 13 (trixie)',
    'online 0-3',
    'memory 16777216',
    `disk ${freeBytes}`,
    `ip ${JSON.stringify(addresses)}`,
    ...(host.read(versionsPath)?.trim().split('\n') ?? []).map((line) => `version ${line}`),
    ...(host.enabledUnits.has('kubelet.service') ? [] : ['disabled kubelet.service']),
    ...toList(units).flatMap((unit) => [
      `Id=${unit}`,
      `ActiveState=${host.activeUnits.has(unit) ? 'active' : 'inactive'}`,
      ...(host.isOutdated(unit) ? [`outdated ${unit}`] : []),
    ]),
    ...hashedPaths.map((path) => `${host.files.get(path).digest}  ${path}`),
    ...toList(present).flatMap((path) => (host.list(path).length > 0 ? `present ${path}` : [])),
    clock,
  ]
}

const printComponents: Script = (host, { units, directories }) => [
  ...toList(units).flatMap((unit) =>
    host.activeUnits.has(unit)
      ? [`component ${unit}`, 'unit loaded active 0 ', 'process 100 S 600']
      : [`component ${unit}`, 'unit loaded inactive 0 '],
  ),
  ...toList(directories).map((path) => `disk ${path} 4096 25000000 30000000 900000 1000000`),
  'memory 8000000',
  'end',
]

const printStartup: Script = (host, { files }) => [
  ...toList(files).flatMap((path) => (host.files.has(path) ? [] : `boot ${path} is missing`)),
  ...host.list('/etc/cni/net.d').map((path) => `network ${toBase64(host, path)} ${path}`),
  ...host.list('/opt/cni/bin').map((path) => `plugin ${path.split('/').at(-1)}`),
  ...host.list('/var/lib/kubelet/config.yaml').map((path) => `kubelet ${toBase64(host, path)}`),
  ...[...host.images].map((image) => `image ${image}`),
  'end',
]

const printCertificates: Script = (host) =>
  ['/etc/kubernetes/pki/ca.crt', '/var/lib/kubelet/pki/kubelet.crt']
    .filter((path) => host.files.has(path))
    .flatMap((path) => [`file ${path}`, host.read(path)])

const installBinaries: Script = (host, { from, stamp }) => {
  if (!host.files.has(`${from}/bundle`)) throw new Error(`${host.name}: the upload is not complete`)

  for (const path of host.list(`${from}/root`)) host.move(path, path.slice(`${from}/root`.length))
  for (const path of toList(host.read(`${from}/remove`))) host.remove(path)
  host.move(`${from}/versions`, versionsPath)
  host.move(`${from}/bundle`, stamp)
  host.remove(from)
}

const scripts: Record<string, Script> = {
  'edits/unit-health.sh': hasNothingToReport,
  'faults/undo/find.sh': hasNothingToReport,
  'install/import-images.sh': (host, { archives, pinned }) => {
    for (const path of toList(archives)) host.remove(path)
    for (const image of toList(pinned)) host.images.add(image)
  },
  'install/install-binaries.sh': installBinaries,
  'install/keep-files.sh': hasNothingToReport,
  'install/remember-host.sh': hasNothingToReport,
  'install/staged-files.sh': hasNothingToReport,
  'machine/free-space.sh': (_, { folders }) =>
    toList(folders).map((path) => `space ${path} ${freeBytes} /dev/sda1 /`),
  // The bytes of an upload are not read, because 200 workers get tens of gigabytes.
  'machine/receive-file.sh': (host, { path, size }) => void host.write(path, `${size} bytes`),
  'observe/api-responses.sh': (_, { tries }) => Array(Number(tries)).fill('try 200 '),
  'observe/certificates.sh': printCertificates,
  'observe/components.sh': printComponents,
  'observe/machine-facts.sh': printMachineFacts,
  'observe/manifests.pl': hasNothingToReport,
  'observe/mounted-admin-conf.sh': hasNothingToReport,
  'observe/name-servers.sh': (_, { pods }) => [
    'node 10.99.0.254',
    ...toList(pods).map((uid) => `replica ${uid} 200 10.99.0.254`),
  ],
  'observe/owner.sh': (host) => [host.read('/etc/quorate/cluster')],
  'observe/pod-connections.sh': (host, { targets }) =>
    listConnectionResults(targets, host.connectFromPod),
  'observe/services.pl': ({ hasServiceRules }) =>
    hasServiceRules
      ? ['proxy ok', 'service ok', 'dns ok']
      : ['proxy is not running', 'service timed out', 'dns timed out'],
  'observe/set-aside.sh': hasNothingToReport,
  'observe/startup.pl': printStartup,
  'steps/restart-kubelet.sh': (host) => void host.restart('kubelet.service'),
  'steps/unblock.sh': hasNothingToReport,
  'steps/unknown-flag.pl': hasNothingToReport,
}

/** Takes the format of `packFiles`, and prints the paths that have changed. */
const writeFiles = (host: Host, input: Buffer): Answer => {
  const files: [string, Buffer][] = []

  for (let rest = input; rest.toString('utf8', 0, 4) !== 'end\n'; ) {
    const start = rest.indexOf('\n') + 1
    if (start === 0) return { exit: 1, stderr: 'the input has ended early\n' }

    const [, size, path] = rest.toString('utf8', 0, start - 1).split(' ')
    files.push([path, rest.subarray(start, start + Number(size))])
    rest = rest.subarray(start + Number(size))
  }

  const changedFiles = files.filter(([path, content]) => host.write(path, content))
  return { stdout: changedFiles.map(([path]) => `${path}\n`).join('') }
}

export const needsInput = (script: string): boolean => script === unpackScript

/** Throws for a script that is not simulated. */
export const answerScript = (host: Host, script: string, input?: Buffer): Answer => {
  if (needsInput(script)) return writeFiles(host, input)

  if (/^\[ -e \S+ \] \|\| exit \d+\ncat /.test(script)) {
    const stdout = host.read(readWord(script, '[ -e '.length)[0])
    return stdout === undefined ? { exit: missingFileStatus } : { stdout }
  }

  if (script.includes('# guest/steps/reboot.sh\n')) {
    // The script begins with a test of the boot ID, so that it can be repeated.
    if (script.includes(`"${host.bootId}"`)) setImmediate(() => host.reboot())
    return {}
  }

  const header = /^# guest\/(\S+)\n/m.exec(script)
  if (!header) return answerCommands(host, script)

  const run = scripts[header[1]]
  if (!run) throw new Error(`this script is not simulated: guest/${header[1]}`)

  const lines = run(host, readParameters(script, header.index + header[0].length)) ?? []
  return { stdout: lines.map((line) => `${line}\n`).join('') }
}
