// Ways to break one component of the default lab, with what `quorate check` has to say about each.

const manifests = '/etc/kubernetes/manifests'
const etcdData = '/var/lib/etcd/member'

const overwriteStart = (path: string): string =>
  `dd if=/dev/urandom of=${path} bs=4k count=8 conv=notrunc`

/** The kubelet is held meanwhile, so that it does not start etcd again. */
const whileEtcdIsDown = (script: string): string =>
  `kubelet=$(pidof kubelet); kill -STOP $kubelet; kill -9 $(pidof etcd); sleep 1
  ${script}; kill -CONT $kubelet`

const fill = (directory: string): string => `cat /dev/zero > ${directory}/ballast`

/** A tmpfs stands for the disk of a directory. `copy` runs in the directory, and fills /mnt/disk. */
const mountFullDisk = (directory: string, size: string, copy = 'true'): string =>
  `mkdir -p /mnt/disk; mount -t tmpfs -o size=${size},mode=700 tmpfs /mnt/disk
  (cd ${directory}; ${copy}); ${fill('/mnt/disk')}; mount --bind /mnt/disk ${directory}; umount /mnt/disk`

/**
 * The WAL loses its preallocated space, so that writes fail. The database must have no holes: etcd
 * maps it into memory, and on a full tmpfs, unlike on a disk, reading a hole raises SIGBUS.
 */
const copyEtcdData = `cp -a --sparse=always member /mnt/disk
  cp -a --sparse=never member/snap/db /mnt/disk/member/snap/db`

const addFlag = (component: string, flag: string): string =>
  `sed -i '/- ${component}$/a\\    - ${flag}' ${manifests}/${component}.yaml`

export interface Breakage {
  title: string
  machine: string
  script: string
  /** Matches the first failure of `quorate check`. */
  cause: RegExp
  /** What only the owner can do, and the advice that has to ask for it. */
  owner?: { advice: RegExp; script: string }
  /** `up` cannot repair it, and has to end with the same cause. */
  defeatsUp?: true
  /**
   * Only the current etcd leader knows that the member had more entries. After an election, the
   * member catches up like any follower that is behind.
   */
  endsWithElection?: true
}

const freeSpace = (script: string) => ({ advice: /^free space on the disk of/, script })

const stopped = (component: string, machine: string, units = component): Breakage => ({
  title: `${component}: stopped`,
  machine,
  script: `systemctl stop ${units}`,
  cause: new RegExp(`${component} is stopped`),
})

const removedManifest = (component: string, machine: string): Breakage => ({
  title: `${component}: stopped`,
  machine,
  script: `mv ${manifests}/${component}.yaml /root; sleep 1; kill -9 $(pidof ${component})`,
  cause: new RegExp(`${component} .*${component}.yaml is missing`),
})

export const breakages: readonly Breakage[] = [
  stopped('keepalived', 'lb-1'),
  {
    title: 'keepalived: bad file',
    machine: 'lb-2',
    script: `sed -i 's/interface .*/interface absent0/' /etc/keepalived/keepalived.conf
      systemctl restart keepalived`,
    cause: /keepalived keeps exiting.*edited \/etc\/keepalived\/keepalived.conf\n +log: /,
  },
  {
    title: 'keepalived: damaged file',
    machine: 'lb-1',
    script:
      'echo nonsense > /etc/keepalived/keepalived.conf; systemctl restart --no-block keepalived',
    cause: /keepalived does not work.*edited \S+keepalived.conf\n +log: .*Unknown keyword/,
  },
  stopped('haproxy', 'lb-1', 'quorate-api.socket haproxy'),
  {
    title: 'haproxy: masked',
    machine: 'lb-2',
    script: 'systemctl mask --now haproxy',
    cause: /haproxy is masked/,
  },
  {
    title: 'haproxy: bad file',
    machine: 'lb-1',
    script: 'echo nonsense >> /etc/haproxy/haproxy.cfg; systemctl restart haproxy',
    cause: /haproxy keeps exiting.*edited \/etc\/haproxy\/haproxy.cfg\n +log: .*unknown keyword/,
    defeatsUp: true,
  },
  {
    title: 'haproxy and keepalived: full disk',
    machine: 'lb-2',
    script: `mount -o remount,size=64m /run && ${fill('/run')}; systemctl restart haproxy keepalived`,
    cause: /disk of \/run is full/,
    owner: freeSpace('rm /run/ballast'),
  },

  stopped('kubelet', 'w-1'),
  {
    title: 'kubelet: bad file',
    machine: 'w-2',
    script: `echo 'nonsense: [' >> /var/lib/kubelet/config.yaml; systemctl restart kubelet`,
    cause:
      /kubelet keeps exiting.*edited \/var\/lib\/kubelet\/config.yaml\n +log: .*failed to load/,
    defeatsUp: true,
  },
  {
    title: 'kubelet: damaged data',
    machine: 'w-1',
    script: 'echo nonsense > /var/lib/kubelet/cpu_manager_state; systemctl restart kubelet',
    cause: /kubelet keeps exiting.*data in \/var\/lib\/kubelet.*\n +log: .*checkpoint/,
  },
  {
    title: 'kubelet: full disk',
    machine: 'w-2',
    script: `systemctl stop kubelet
      ${mountFullDisk('/var/lib/kubelet', '4m', 'cp -a pki *.yaml *.env /mnt/disk')}
      systemctl start kubelet`,
    cause: /kubelet keeps exiting.*disk of \/var\/lib\/kubelet is full.*\n +log: .*no space left/,
    owner: freeSpace('systemctl stop kubelet; umount /var/lib/kubelet'),
  },

  stopped('containerd', 'w-1'),
  {
    title: 'containerd: bad file',
    machine: 'cp-1',
    script: `echo 'nonsense [' >> /etc/containerd/config.toml; systemctl restart containerd`,
    cause: /containerd keeps exiting.*edited \/etc\/containerd\/config.toml\n +log: .*TOML/,
  },
  {
    title: 'containerd: damaged data',
    machine: 'w-2',
    script: `systemctl stop containerd
      ${overwriteStart('/var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db')}
      systemctl start containerd`,
    cause: /containerd .*data in \/var\/lib\/containerd.*\n +log: .*invalid database/,
  },
  {
    title: 'containerd: full disk',
    machine: 'w-1',
    script: `systemctl stop containerd; ${mountFullDisk('/var/lib/containerd', '1m')}
      systemctl start containerd`,
    cause: /containerd .*disk of \/var\/lib\/containerd is full/,
    owner: freeSpace('systemctl stop containerd; umount /var/lib/containerd'),
  },

  removedManifest('kube-apiserver', 'cp-1'),
  {
    title: 'kube-apiserver: bad file',
    machine: 'cp-2',
    script: `${addFlag('kube-apiserver', '--nonsense=1')}; sleep 1; kill -9 $(pidof kube-apiserver)`,
    cause: /kube-apiserver .*edited \S+kube-apiserver.yaml\n +log: .*unknown flag: --nonsense/,
  },
  {
    title: 'kube-apiserver: damaged certificate',
    machine: 'cp-3',
    script: 'echo nonsense > /etc/kubernetes/pki/apiserver.crt; kill -9 $(pidof kube-apiserver)',
    cause: /kube-apiserver .*apiserver.crt is missing, damaged.*\n +log: .*PEM/,
  },
  {
    title: 'kube-apiserver: full disk',
    machine: 'cp-1',
    script: `${mountFullDisk('/var/log', '1m,nr_inodes=1')}; kill -9 $(pidof kube-apiserver)`,
    cause: /kube-apiserver .*disk of \/var\/log is full/,
    owner: freeSpace('umount --lazy /var/log'),
  },

  removedManifest('etcd', 'cp-2'),
  {
    title: 'etcd: frozen',
    machine: 'cp-1',
    script: 'kill -STOP $(pidof etcd)',
    cause: /etcd is frozen/,
  },
  {
    title: 'etcd: bad file',
    machine: 'cp-3',
    script: addFlag('etcd', '--nonsense=1'),
    cause: /etcd .*edited \S+etcd.yaml\n +log: .*not defined: -nonsense/,
  },
  {
    title: 'etcd: damaged data',
    machine: 'cp-1',
    script: whileEtcdIsDown(overwriteStart(`${etcdData}/snap/db`)),
    cause: /etcd .*data in \/var\/lib\/etcd.*\n +log: .*invalid database/,
  },
  {
    title: 'etcd: outdated data',
    machine: 'cp-3',
    script: `etcd=$(pidof etcd); kill -STOP $etcd; cp -a ${etcdData} /root/older; kill -CONT $etcd
      sleep 6; ${whileEtcdIsDown(`rm -r ${etcdData}; mv /root/older ${etcdData}`)}`,
    cause: /etcd .*data in \/var\/lib\/etcd.*\n +log: .*tocommit/,
    defeatsUp: true,
    endsWithElection: true,
  },
  {
    title: 'etcd: full disk',
    machine: 'cp-2',
    script: `echo 'tmpfs /var/lib/etcd tmpfs size=1g 0 0' >> /etc/fstab
      ${whileEtcdIsDown(mountFullDisk('/var/lib/etcd', '200m', copyEtcdData))}`,
    cause:
      /etcd .*disk of \/var\/lib\/etcd is full.*\n +log: .*(no space left|failed to repair WAL)/,
    owner: freeSpace('rm /var/lib/etcd/ballast; mount -o remount,size=1g /var/lib/etcd'),
  },
]
