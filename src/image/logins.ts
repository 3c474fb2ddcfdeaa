// Finds registry credentials where `docker login` and `podman login` store them.

import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { discardError } from '../base/trace.js'
import { lastLine, runProcess } from '../machine/process.js'
import type { ImageReference } from './reference.js'
import { findSudoUser } from './sudo-user.js'

/**
 * An entry of `auths` in Docker's config.json and in podman's auth.json (containers-auth.json(5)).
 */
export interface Login {
  auth?: string
  identitytoken?: string
}

interface LoginFile {
  auths?: Record<string, Login>
  credHelpers?: Record<string, string>
  credsStore?: string
}

/**
 * Lists the login files in podman's order, each with the command prefix to run as its owner.
 */
const listLoginFiles = async (
  env: NodeJS.ProcessEnv,
): Promise<{ path: string; prefix: string[] }[]> => {
  const home = env.HOME || homedir()
  const currentUserFiles = [
    env.REGISTRY_AUTH_FILE ||
      (env.XDG_RUNTIME_DIR
        ? join(env.XDG_RUNTIME_DIR, 'containers/auth.json')
        : `/run/containers/${process.getuid?.()}/auth.json`),
    join(env.XDG_CONFIG_HOME || join(home, '.config'), 'containers/auth.json'),
    join(env.DOCKER_CONFIG || join(home, '.docker'), 'config.json'),
  ]

  const user = await findSudoUser(env)
  const sudoUserFiles = user
    ? [
        `${user.runtimeDir}/containers/auth.json`,
        `${user.home}/.config/containers/auth.json`,
        `${user.home}/.docker/config.json`,
      ]
    : []

  return [...new Set([...currentUserFiles, ...sudoUserFiles])].map((path) => ({
    path,
    prefix: user && sudoUserFiles.includes(path) ? user.prefix : [],
  }))
}

const readLogins = async (path: string): Promise<LoginFile> => {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (!['ENOENT', 'ENOTDIR', 'EACCES'].includes(error.code ?? '')) throw error
    discardError(error)
    return ''
  })

  try {
    return JSON.parse(text.trim() || '{}') ?? {}
  } catch (error) {
    // The parser's message quotes the file, which contains passwords.
    discardError(error)
    throw new Error(`${path} is not valid JSON`)
  }
}

/**
 * Docker stores the login of Docker Hub as https://index.docker.io/v1/. podman also stores logins
 * for a part of a registry.
 */
const normalizeScope = (key: string): string =>
  key
    .replace(/^https?:\/\/([^/]+).*$/, '$1')
    .replace(/^(index|registry-1)\.docker\.io(?=\/|$)/, 'docker.io')

/** Queries a credential helper with the protocol of github.com/docker/docker-credential-helpers. */
const queryHelper = async (
  helper: string,
  server: string,
  prefix: readonly string[],
): Promise<Login | undefined> => {
  const command = `docker-credential-${helper}`
  const { exit, stdout, stderr } = await runProcess(['/usr/bin/env', ...prefix, command, 'get'], {
    name: 'credential helper',
    stdin: server,
    timeoutMs: 15_000,
    allowFailure: true,
  })
  if (exit !== 0 && /credentials not found/i.test(stdout + stderr)) return undefined
  if (exit !== 0) throw new Error(`${command} failed: ${lastLine(stderr || stdout)}`)

  try {
    const { Username, Secret } = JSON.parse(stdout) as { Username: string; Secret: string }
    const toBase64 = (text: string): string => Buffer.from(text).toString('base64')
    return Username === '<token>'
      ? { auth: toBase64('<token>:'), identitytoken: Secret }
      : { auth: toBase64(`${Username}:${Secret}`) }
  } catch (error) {
    discardError(error)
    throw new Error(`${command} did not return a login`)
  }
}

/**
 * Finds the local registry login for an image. skopeo would miss those in Docker's `credsStore` and
 * those of the sudo user. `prefix` runs credential helpers in this computer's network. Throws an
 * Error if a file or a helper fails.
 */
export const findRegistryLogin = async (
  { registry, repository }: ImageReference,
  env: NodeJS.ProcessEnv,
  prefix: readonly string[],
): Promise<Login | undefined> => {
  const findMostSpecificKey = (entries: object): string | undefined =>
    Object.keys(entries)
      .filter((key) => `${registry}/${repository}/`.startsWith(`${normalizeScope(key)}/`))
      .sort((a, b) => normalizeScope(b).length - normalizeScope(a).length)[0]

  for (const file of await listLoginFiles(env)) {
    const { auths = {}, credHelpers = {}, credsStore } = await readLogins(file.path)
    const helperKey = findMostSpecificKey(credHelpers)
    const key = helperKey ?? findMostSpecificKey(auths)
    if (key === undefined) continue

    // Precedence: the registry's own credential helper, a stored login, then the default helper.
    const storedLogin = auths[key]?.auth ? auths[key] : undefined
    const helper = helperKey === undefined ? !storedLogin && credsStore : credHelpers[key]
    const login = helper ? await queryHelper(helper, key, [...prefix, ...file.prefix]) : storedLogin
    if (login) return login
  }

  return undefined
}
