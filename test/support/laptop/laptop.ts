import { execFileSync, spawn } from 'node:child_process'
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import type { Bundle } from '../../../src/bundle/bundle.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import type { LabPaths } from '../../../src/lab/paths.js'
import { packageFile } from '../../../src/package.js'
import { buildReleaseMirror, type MirroredBundle } from '../../bundle/support/mirror.js'
import { killChildProcess } from '../kill-child.js'
import { type RunOptions, spawnCommand } from '../lab/quorate.js'
import { likeAMac } from './like-a-mac.js'

const nobody = 65_534

/**
 * Installs quorate for an unprivileged user, on a computer that reports macOS and the other
 * architecture. It has no /proc, and its PATH has only Node, ssh and BSD tar. It reaches a lab's
 * network, and a release mirror on the loopback there. The mirror also serves `extraFiles` and the
 * binaries of `otherBundles`.
 */
export const openLaptop = async (
  lab: LabPaths,
  bundle: Bundle,
  extraFiles: Record<string, Buffer>,
  otherBundles: readonly MirroredBundle[] = [],
) => {
  const home = mkdtempSync('/var/tmp/quorate-laptop-')

  const at = (path: string) => {
    mkdirSync(dirname(join(home, path)), { recursive: true })
    return join(home, path)
  }

  for (const part of ['dist', 'guest', 'bundle', 'schema', 'package.json']) {
    cpSync(packageFile(part), at(`quorate/${part}`), { recursive: true })
  }

  const { archive } = bundle.images.find(({ reference }) => reference.includes('kube-proxy'))
  const readFromImage = (path: string) =>
    execFileSync('tar', ['-xOf', archive, path], { maxBuffer: 2 ** 30 })

  const bases = {
    kubernetes: readFromImage(JSON.parse(String(readFromImage('manifest.json')))[0].Layers[0]),
  }
  const { files, pinsDir } = await buildReleaseMirror(
    [{ ...bundle, bases }, ...otherBundles],
    at('work'),
    {
      isCompressed: false,
    },
  )
  cpSync(join(pinsDir, 'releases.sum'), at('quorate/bundle/releases.sum'))
  rmSync(at('work'), { recursive: true })
  for (const [path, content] of Object.entries({ ...files, ...extraFiles })) {
    writeFileSync(at(`mirror${path}`), content)
  }

  for (const [name, path] of Object.entries({
    node: process.execPath,
    ssh: '/usr/bin/ssh',
    tar: '/usr/bin/bsdtar',
  })) {
    symlinkSync(path, at(`bin/${name}`))
  }

  cpSync(lab.identity, at('key'))
  cpSync(lab.knownHosts, at('known_hosts'))
  mkdirSync(at('tmp'))

  const variables = {
    ...likeAMac(home),
    HOME: home,
    TMPDIR: at('tmp'),
    PATH: at('bin'),
    NO_COLOR: '1',
    QUORATE_RELEASES_URL: 'http://127.0.0.1:8080',
  }

  execFileSync('chown', ['-R', `${nobody}`, home])
  chmodSync(home, 0o755)

  const [nsenter = '', ...nsenterArgs] = buildNsenterPrefix(lab)
  const mirror = spawn(
    nsenter,
    [
      ...nsenterArgs,
      'python3',
      '-m',
      'http.server',
      '--bind',
      '127.0.0.1',
      '--directory',
      at('mirror'),
      '8080',
    ],
    {
      stdio: 'ignore',
    },
  )

  const withoutProc = ['unshare', '--mount', '--', 'sh', '-c', 'umount -l /proc && exec "$@"', 'sh']
  const asUser = [
    'setpriv',
    `--reuid=${nobody}`,
    `--regid=${nobody}`,
    '--clear-groups',
    '--',
    'env',
    '-i',
  ]

  const run = (args: readonly string[], { env, ...options }: Partial<RunOptions> = {}) => {
    const assignments = Object.entries({ ...variables, ...env }).map(
      ([name, value]) => `${name}=${value}`,
    )
    const argv = [
      ...buildNsenterPrefix(lab),
      ...withoutProc,
      ...asUser,
      ...assignments,
      'node',
      at('quorate/dist/cli/main.js'),
      ...args,
    ]

    return spawnCommand(argv, { state: '', cwd: home, ...options }).ended
  }

  const close = async () => {
    await killChildProcess(mirror)
    rmSync(home, { recursive: true, force: true })
  }

  return {
    at,
    run,
    close,
    ssh: { user: 'root', identityFile: at('key'), knownHostsFile: at('known_hosts') },
  }
}
