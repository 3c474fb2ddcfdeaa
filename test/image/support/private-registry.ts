import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createTestImage, run } from './images.js'
import { startRegistry } from './registry.js'

/** With characters that are special in URLs, TOML, units and shells. */
export const login = { username: 'robot$ci', password: `p@ss:"wörd"'%h$HOME\\#/` }

/**
 * The files for a docker-registry with TLS and a login, by name. `data.tar` is its storage, with
 * one image under each of `images`.
 */
export const privateRegistry = async (directory: string, subjects: string, images: string[]) => {
  const pathTo = (name: string) => join(directory, name)
  const image = createTestImage(directory)
  const anonymousRegistry = await startRegistry(directory)

  try {
    for (const name of images) await anonymousRegistry.push(image.archive, name)
  } finally {
    await anonymousRegistry.stop()
  }

  await run('tar', '-cf', pathTo('data.tar'), '-C', directory, 'data')
  await run('htpasswd', '-Bbc', pathTo('htpasswd'), login.username, login.password)

  const key = ['-newkey', 'rsa:2048', '-nodes', '-keyout', pathTo('tls.key')]
  await run(
    'openssl',
    'req',
    '-x509',
    ...key,
    '-out',
    pathTo('tls.crt'),
    '-subj',
    '/CN=registry',
    '-addext',
    `subjectAltName=${subjects}`,
  )

  const files = Object.fromEntries(
    ['data.tar', 'htpasswd', 'tls.key', 'tls.crt'].map((name) => [
      name,
      readFileSync(pathTo(name)),
    ]),
  )
  return { files, caFile: pathTo('tls.crt'), digest: image.digest }
}

/** The configuration of a registry whose files are in `/srv`. */
export const registryConfig = (
  addr: string,
  auth: object | undefined = { htpasswd: { realm: 'test', path: '/srv/htpasswd' } },
  http = {},
) =>
  JSON.stringify({
    version: 0.1,
    log: { level: 'error' },
    storage: { filesystem: { rootdirectory: '/srv/data' } },
    http: {
      addr,
      secret: 'test',
      tls: { certificate: '/srv/tls.crt', key: '/srv/tls.key' },
      ...http,
    },
    auth,
  })
