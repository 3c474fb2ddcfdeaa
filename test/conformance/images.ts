import { copyFile, mkdir, readFile, rename, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { getLocalArch } from '../../src/base/architecture.js'
import { computeFileDigest } from '../../src/base/file-digest.js'
import { sha256 } from '../../src/base/sha256.js'
import type { Cache } from '../../src/bundle/cache.js'
import { computeCacheKey } from '../../src/bundle/cache-key.js'
import { withParentDeathSignal } from '../../src/bundle/parent-death-signal.js'
import { tarEnd, tarHeader, writeTarText } from '../../src/bundle/tar-write.js'
import { runProcess } from '../../src/machine/process.js'
import { packageFile } from '../../src/package.js'

interface TestImage {
  entrypoint?: readonly string[]
  command?: readonly string[]
  user?: string
  /** Files that only this image has. */
  files?: Readonly<Record<string, string>>
}

const fileServer = { entrypoint: ['/agnhost'], command: ['test-webserver'] }

/** Kubernetes' test images by name. All of them contain the binaries of all others. */
const images: Readonly<Record<string, TestImage>> = {
  agnhost: { entrypoint: ['/agnhost'], command: ['pause'] },
  busybox: { command: ['sh'] },
  'distroless-iptables': {},
  'glibc-dns-testing': {},
  'ipc-utils': {},
  // The test of image volumes reads these two files.
  kitten: {
    ...fileServer,
    files: {
      'data.json': '{ "image": "kitten.jpg" }\n',
      'etc/os-release': 'NAME="Alpine Linux"\n',
    },
  },
  nautilus: { ...fileServer, files: { 'data.json': '{ "image": "nautilus.jpg" }\n' } },
  nginx: { command: ['nginx', '-g', 'daemon off;'] },
  nonewprivs: { command: ['nnp'] },
  nonroot: { user: '1234' },
  perl: {},
  'regression-issue-74839': { entrypoint: ['/regression-issue-74839'] },
  'sample-apiserver': { entrypoint: ['/sample-apiserver'] },
}

const packages = [
  'bash',
  'bind9-dnsutils',
  'busybox',
  'conntrack',
  'curl',
  'iperf',
  'iproute2',
  'iputils-ping',
  'netcat-openbsd',
  'net-tools',
  'nginx-light',
  'procps',
  'wget',
]

const fillRoot = packageFile('test/conformance/fill-root.sh')

const buildRootFilesystem = async (
  out: string,
  binaries: Readonly<Record<string, string>>,
  sources: string,
  signal: AbortSignal,
): Promise<void> => {
  const directory = join(dirname(out), 'programs')
  await mkdir(directory)

  const names = ['agnhost', 'coredns', 'nonewprivs', 'regression-issue-74839', 'sample-apiserver']
  for (const name of names) await symlink(binaries[name] ?? '', join(directory, name))

  const argv: [string, ...string[]] = [
    'mmdebstrap',
    '--quiet',
    '--variant=essential',
    '--mode=root',
    `--include=${packages.join(',')}`,
    ...['man', 'doc', 'locale', 'info', 'lintian'].map(
      (name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`,
    ),
    `--customize-hook=programs='${directory}' porter='${sources}/test/images/agnhost/porter' '${fillRoot}' "$1"`,
    'bookworm',
    out,
  ]

  await runProcess(withParentDeathSignal(argv, { inOwnNamespaces: true }), {
    timeoutMs: 900_000,
    signal,
  })
  await rm(directory, { recursive: true })
}

const buildLayer = async (files: Readonly<Record<string, string>>): Promise<Buffer> => {
  const chunks: Buffer[] = []
  const write = async (chunk: Buffer) => void chunks.push(chunk)
  for (const [path, content] of Object.entries(files)) {
    if (path.includes('/')) await write(tarHeader(`${dirname(path)}/`, 0, 0o755, '5'))
    await writeTarText(write, path, content)
  }

  await write(tarEnd())
  return Buffer.concat(chunks)
}

/** Writes an object to the path where the registry in agnhost looks for it. */
const store = async (
  directory: string,
  content: Buffer | string,
): Promise<{ digest: string; size: number }> => {
  const digest = sha256(content)
  const path = objectPath(directory, digest)
  await mkdir(dirname(path), { recursive: true })
  await writeFile(path, content)

  return { digest: `sha256:${digest}`, size: Buffer.byteLength(content) }
}

const objectPath = (directory: string, digest: string): string =>
  join(directory, 'sha256', digest.slice(0, 2), digest, 'data')

/** Writes one image with all its tags. `base` is the layer that all images share. */
const writeImage = async (
  root: string,
  name: string,
  tags: readonly string[],
  base: { digest: string; size: number },
): Promise<void> => {
  const { entrypoint, command, user, files } = images[name] ?? {}
  const blobs = join(root, 'blobs')
  const manifests = join(root, name, 'manifests')
  const layers = [base, ...(files ? [await store(blobs, await buildLayer(files))] : [])]
  const Env = ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin']

  const config = {
    architecture: getLocalArch(),
    os: 'linux',
    config: { Env, Entrypoint: entrypoint, Cmd: command, User: user },
    rootfs: { type: 'layers', diff_ids: layers.map(({ digest }) => digest) },
  }

  const manifest = {
    schemaVersion: 2,
    mediaType: 'application/vnd.oci.image.manifest.v1+json',
    config: {
      mediaType: 'application/vnd.oci.image.config.v1+json',
      ...(await store(blobs, JSON.stringify(config))),
    },
    layers: layers.map((layer) => ({
      mediaType: 'application/vnd.oci.image.layer.v1.tar',
      ...layer,
    })),
  }

  const { digest } = await store(manifests, JSON.stringify(manifest))
  for (const tag of tags) await writeFile(join(manifests, tag), `${digest}\n`)
  await symlink('../blobs', join(root, name, 'blobs'))
}

/**
 * Creates a directory with the test images, from Debian packages and `binaries`, in the layout that
 * the registry in agnhost serves. `references` are the images that the tests name; those of other
 * names are for tests that do not run here. `sources` is the directory with the sources of
 * Kubernetes. Returns the path of the directory. The registry is its binary `server`.
 */
export const buildTestImages = async (
  cache: Cache,
  references: readonly string[],
  binaries: Readonly<Record<string, string>>,
  sources: string,
  signal: AbortSignal,
): Promise<string> => {
  const tags = new Map<string, string[]>()
  for (const reference of [...references].sort()) {
    const [name = '', tag = ''] = (reference.split('/').at(-1) ?? '').split(':')
    if (name in images) tags.set(name, [...(tags.get(name) ?? []), tag])
  }

  const label = `images-${computeCacheKey([...tags], images, packages, binaries, await readFile(fillRoot, 'utf8'))}`
  return cache.produce(
    label,
    async (dir) => {
      await copyFile(binaries.agnhost ?? '', join(dir, 'server'))
      const tar = join(dir, 'base.tar')
      await buildRootFilesystem(tar, binaries, sources, signal)

      const digest = await computeFileDigest(tar, signal)
      const blobPath = objectPath(join(dir, 'blobs'), digest)
      await mkdir(dirname(blobPath), { recursive: true })
      await rename(tar, blobPath)

      const { size } = await stat(blobPath)
      for (const [name, imageTags] of tags) {
        await writeImage(dir, name, imageTags, { digest: `sha256:${digest}`, size })
      }
    },
    { signal },
  )
}
