import type { CodeEntries } from '../problem.js'

/** Q25: loading container images onto nodes (quorate image). */
export const imageCodes = {
  'Q2501 image-source-unknown': {
    title: 'No such archive',
    message: '{source} is neither a file nor the name of an image',
    remedy: 'check the path; to create an archive: docker save -o web.tar web:1.0',
    explain: `quorate image load takes the path of an archive, or a name such as web:1.0 or
example.com/team/web:1.0. An argument with the extension of an archive is never looked up in a
registry. To load a directory in the OCI image layout, pack it first:
  tar -cf web.tar -C DIR .`,
    exit: 2,
  },
  'Q2502 image-archive-invalid': {
    title: 'Archive cannot be read',
    message: 'cannot load {source}: {reason}',
    remedy: 'copy the archive again, or create it with docker save, podman save or skopeo copy',
    explain: `quorate verifies every part of an image against its digest before it changes anything.
It reads tar archives in the OCI or Docker format, plain or compressed with gzip. The result of
docker export is a file system, not an image.`,
    exit: 2,
  },
  'Q2503 image-without-name': {
    title: 'Image has no name',
    message: '{source} does not contain the name of its image',
    remedy: 'add the name that pods use, for example --name web:1.0',
    explain: `Pods find an image by its name. An archive has none if the image was saved by its ID,
or if it has only a tag.`,
    exit: 2,
  },
  'Q2504 image-name-ambiguous': {
    title: 'Several images for one name',
    message: '{source} contains several images that would be called {name}',
    remedy: 'remove --name, or save each image to its own archive',
    explain: `A name refers to one image. --name therefore needs an archive with a single image.`,
    exit: 2,
  },
  'Q2505 image-for-other-processor': {
    title: 'Image for another architecture',
    message: '{source} is for {has}, but the machines need {needs}',
    remedy: 'build or pull the image with --platform {needs}',
    explain: `The machines of a cluster have the architecture of the computer that built it. A
binary for another architecture would fail with "exec format error".`,
    exit: 2,
  },
  'Q2506 image-not-pulled': {
    title: 'Image not pulled',
    message: 'cannot pull {source}: {reason}',
    remedy: 'check the name and the access to the registry, or load an archive of the image',
    explain: `Neither Docker nor podman on this computer has the image, so quorate queried its
registry. It uses skopeo, with the proxy in HTTPS_PROXY, the certificate authorities of this
computer, and the credentials of Docker and podman.

To try the same without quorate:
  skopeo inspect docker://IMAGE`,
    exit: 1,
  },
  'Q2507 image-of-system': {
    title: 'Image belongs to the cluster',
    message: 'not loaded, because the cluster itself runs an image of this name: {names}',
    remedy: 'to use your image in your own pods, give it another name with --name',
    explain: `The control plane, kube-proxy, CoreDNS and the sandbox of every pod use images of the
bundle. Replacing one on all nodes at once could stop the cluster. quorate upgrade changes these
images, one machine at a time.`,
    exit: 2,
  },
  'Q2508 images-differ-on-machine': {
    title: 'Images of a machine not updated',
    message: 'the loaded images were not updated on {machine}: {reason}',
    remedy: 'repair the machine, then run {apply}; quorate image list shows what is missing',
    explain: `The other nodes are not affected. The state directory keeps the loaded images, and
{apply} gives each node those that it is missing. Until then, pods on this node must pull their
image from a registry.`,
    exit: 1,
  },
  'Q2509 image-not-loaded': {
    title: 'Image not loaded',
    message: '{name} was not loaded into cluster {cluster} from this computer',
    remedy: 'quorate image list',
    explain: `quorate image remove deletes only what quorate image load has added. The kubelet
deletes other images when it needs their space.`,
    exit: 2,
  },
  'Q2510 image-in-use': {
    title: 'Image may be in use',
    message: '{name} was not removed; it is needed by: {users}',
    remedy: 'change or delete these objects first, or add --force',
    explain: `A container keeps running without its image. But it cannot restart or move to another
node, unless a registry has the image. A workload without pods, such as a CronJob, needs the image
for its next pod. Finished Jobs and the old ReplicaSets of a Deployment do not count.`,
    exit: 1,
  },
  'Q2511 image-store-damaged': {
    title: 'Loaded images damaged',
    message: 'the loaded images in {folder} are damaged: {reason}',
    remedy: 'delete that directory and load the images again; the nodes keep theirs',
    explain: `The state directory has a copy of each loaded image for nodes that join later. A file
of it was changed or deleted.`,
    exit: 1,
  },
  'Q2512 lab-cannot-pull': {
    title: 'Lab cannot pull images',
    message:
      'pods cannot pull images from registries, because skopeo could not be installed: {reason}',
    remedy: 'install the package skopeo, or use quorate image load ARCHIVE',
    explain: `Lab machines have no route to the outside. skopeo pulls their images on this computer.
The cluster itself needs no registry. On a computer without a network, set QUORATE_REGISTRIES=none,
and quorate does not try to install skopeo.`,
    exit: 1,
  },
} satisfies CodeEntries
