import { readFileSync } from 'node:fs'
import { copyFile, mkdir, readdir, realpath, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import type { Bundle } from '../../../src/bundle/bundle.js'
import { computeCacheKey } from '../../../src/bundle/cache-key.js'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { withImageStore } from '../../../src/bundle/image-store.js'
import { libraryClosure } from '../../../src/bundle/libraries.js'
import { type ImageSpec, writeImage } from '../../../src/bundle/oci-image.js'
import { defaults } from '../../../src/config/defaults.js'
import type { LabImage } from '../../../src/lab/image.js'
import { runProcess } from '../../../src/machine/process.js'
import { packageFile } from '../../../src/package.js'
import { ensureContainerdBinaries } from '../go-binaries.js'
import { testCache } from '../images.js'
import type { Habits } from './habits.js'
import type { Release } from './releases.js'

const processOptions = { timeoutMs: 300_000 }

/** Path of Debian's sudo package, which the machines do not have. */
export const ensureSudoPackage = async (): Promise<string> => {
  const download = (out: string) =>
    runProcess(
      ['sh', '-c', 'cd "$0" && apt-get download sudo && mv sudo_*.deb sudo.deb', out],
      processOptions,
    )

  return join(
    await testCache.produce(`sudo-${process.arch}`, async (out) => void (await download(out))),
    'sudo.deb',
  )
}

/** Text of a file in files/. */
export const readUserFile = (name: string): string =>
  readFileSync(packageFile(`test/support/kubeadm/files/${name}`), 'utf8')

/**
 * The images under the names that kubeadm expects. CoreDNS, and by default etcd, are those of the
 * bundle, so they can be newer than their tags say. Like the official image, that of kube-proxy has
 * iptables and nft.
 */
const listImageSpecs = async (
  release: Release,
  { entry, layout }: Habits,
  kubernetes: string,
  { binaries }: Bundle,
  rootfs: string,
): Promise<ImageSpec[]> => {
  const { version, tags } = release
  const etcd = (await release.etcd?.()) ?? dirname(binaries.etcd)

  const file = (path: string, source = binaries[basename(path)] ?? '') => ({
    path,
    source,
    mode: 0o755,
  })

  const kubernetesBinary = (name: string) => file(`/usr/local/bin/${name}`, join(kubernetes, name))

  const listDebianFiles = async (...paths: string[]) => {
    const files = (await Promise.all(paths.map((path) => libraryClosure(rootfs, path)))).flat()
    return [...new Map(files.map(({ path, source }) => [path, file(path, source)])).values()]
  }

  const libraries = `/usr/lib/${(await readdir(join(rootfs, 'usr/lib'))).find((name) => name.endsWith('-linux-gnu'))}`
  const extensions = (await readdir(join(rootfs, libraries, 'xtables'))).map(
    (name) => `${libraries}/xtables/${name}`,
  )

  // conda-forge's binaries need the dynamic loader, although they load no library.
  const loader = (await listDebianFiles('/bin/sh')).filter(({ path }) => path.includes('/ld-linux'))
  const multi = '/usr/sbin/xtables-nft-multi'
  const xtables = await realpath(join(rootfs, multi))
  const iptables = ['iptables', 'ip6tables'].flatMap((name) =>
    ['', '-save', '-restore'].map((suffix) => file(`/usr/sbin/${name}${suffix}`, xtables)),
  )

  const tools = [
    multi,
    '/usr/sbin/nft',
    '/usr/sbin/conntrack',
    '/etc/protocols',
    '/etc/services',
    `${libraries}/libm.so.6`,
  ]

  const nginxFiles = ['/usr/lib/nginx/modules/ngx_stream_module.so', '/etc/passwd', '/etc/group']
  return [
    ...['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'].map((name) => ({
      reference: `registry.k8s.io/${name}:${version}`,
      files: [kubernetesBinary(name), ...loader],
    })),
    {
      reference: `registry.k8s.io/kube-proxy:${version}`,
      files: [
        kubernetesBinary('kube-proxy'),
        ...iptables,
        ...(await listDebianFiles(...tools, ...extensions)),
      ],
    },
    {
      reference: `registry.k8s.io/etcd:${tags.etcd}`,
      files: ['etcd', 'etcdctl', 'etcdutl'].map((name) =>
        file(`/usr/local/bin/${name}`, join(etcd, name)),
      ),
    },
    {
      reference: `registry.k8s.io/coredns/coredns:${tags.coredns}`,
      files: [file('/coredns')],
      entrypoint: ['/coredns'],
    },
    {
      reference: `registry.k8s.io/pause:${tags.pause}`,
      files: [file('/pause')],
      entrypoint: ['/pause'],
      user: '65535:65535',
    },
    {
      reference: 'registry.example/podnet:1.0',
      files: [
        kubernetesBinary('kubectl'),
        ...(await listDebianFiles('/bin/sh', '/bin/ip', '/bin/mv', '/bin/sleep')),
      ],
    },
    ...(entry === 'static pods'
      ? [
          {
            reference: 'registry.example/haproxy:1.0',
            files: await listDebianFiles('/usr/sbin/haproxy'),
          },
          {
            reference: 'registry.example/keepalived:1.0',
            files: await listDebianFiles('/usr/sbin/keepalived', '/bin/sh', '/usr/bin/curl'),
          },
        ]
      : []),
    ...(layout
      ? [
          {
            reference: 'registry.example/nginx:1.0',
            files: await listDebianFiles('/usr/sbin/nginx', ...nginxFiles),
          },
        ]
      : []),
    {
      reference: 'registry.example/shop:1.0',
      files: [file('/agnhost'), ...(await listDebianFiles('/bin/sh', '/usr/bin/curl'))],
    },
  ]
}

/** What the Debian packages of Kubernetes and containerd install. */
const installPackages = async (
  layer: string,
  kubernetes: string,
  { binaries }: Bundle,
  habits: Habits,
): Promise<void> => {
  const containerd = habits.containerd
    ? await ensureContainerdBinaries(habits.containerd)
    : dirname(binaries.containerd)
  const getFixturePath = (name: string): string => packageFile(`test/support/kubeadm/files/${name}`)

  const files = [
    ...['kubeadm', 'kubelet', 'kubectl'].map((name) => [`usr/bin/${name}`, join(kubernetes, name)]),
    ...['containerd', 'containerd-shim-runc-v2', 'ctr'].map((name) => [
      `usr/bin/${name}`,
      join(containerd, name),
    ]),
    ['usr/bin/runc', binaries.runc],
    ...['bridge', 'host-local', 'loopback', 'portmap'].map((name) => [
      `opt/cni/bin/${name}`,
      binaries[name],
    ]),
    ...['kubelet.service', 'containerd.service'].map((name) => [
      `usr/lib/systemd/system/${name}`,
      getFixturePath(name),
    ]),
    ['usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf', getFixturePath('10-kubeadm.conf')],
  ]

  for (const [path = '', source = ''] of files) {
    await mkdir(dirname(join(layer, path)), { recursive: true })
    await copyFile(source, join(layer, path))
  }
}

/**
 * What machines boot from: a `node` has the packages, the others have plain Debian. No machine can
 * pull, so a `node` and a `spare` one have all images in /var/lib/containerd, also that of a
 * drill's probe.
 */
export const ensureMachineImages = async (
  release: Release,
  habits: Habits,
): Promise<Record<'node' | 'spare' | 'balancer', LabImage>> => {
  const bundle = await ensureBundle({
    kubernetesVersion: defaults.kubernetesVersion,
    source: 'auto',
    emit: () => undefined,
  })

  const { rootfs = '', binaries } = bundle
  const kubernetes = await release.programs()
  const recipe = [
    readFileSync(import.meta.filename, 'utf8'),
    ...['kubelet.service', 'containerd.service', '10-kubeadm.conf'].map(readUserFile),
  ]

  const dir = await testCache.produce(
    `kubeadm-${computeCacheKey(recipe, release.version, release.tags, habits.containerd, habits.entry, habits.layout, habits.plugin?.images, rootfs, binaries)}`,
    async (out) => {
      await mkdir(join(out, 'empty'))
      await installPackages(join(out, 'layer'), kubernetes, bundle, habits)

      const { signal } = new AbortController()
      const archive = join(out, 'image.tar')
      await withImageStore(
        out,
        (name) => binaries[name] ?? '',
        signal,
        async (add) => {
          for (const image of await listImageSpecs(release, habits, kubernetes, bundle, rootfs)) {
            await writeImage(archive, image)
            await add(archive, signal)
          }

          for (const image of habits.plugin?.images ?? []) {
            await rm(archive)
            await runProcess(
              [
                'skopeo',
                'copy',
                `oci-archive:${image.archive}`,
                `docker-archive:${archive}:${image.reference}`,
              ],
              processOptions,
            )

            await add(archive, signal)
          }

          for (const image of bundle.images) {
            if (image.reference.includes('/agnhost:')) await add(image.archive, signal)
          }
        },
      )

      await rm(archive)
    },
  )

  const balancer = {
    rootfs,
    layer: join(dir, 'empty'),
    containerd: join(dir, 'empty'),
    digest: 'nothing',
  }

  const spare = { ...balancer, containerd: join(dir, 'root') }
  return { balancer, spare, node: { ...spare, layer: join(dir, 'layer') } }
}
