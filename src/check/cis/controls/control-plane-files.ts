import { controlPlanes, etcdMachines, nodes } from '../../../model/cluster.js'
import type { Control } from '../control.js'
import { type Files, files, modeControl, ownedBy, ownerControl } from '../files.js'

const manifest = (program: string): Files =>
  files(
    `Manifest of ${program}`,
    controlPlanes,
    new RegExp(`^/etc/kubernetes/manifests/${program}\\.yaml$`),
  )

const kubeconfig = (name: string, pattern: string): Files =>
  files(`Kubeconfig of ${name}`, controlPlanes, new RegExp(`^/etc/kubernetes/${pattern}\\.conf$`))

const all: Files['on'] = ({ machines }) => [...machines]

const network = files('Configuration of the network plugin', nodes, /^\/etc\/cni\/net\.d\//)

const etcdData: Files = {
  name: 'Data directory of etcd',
  on: etcdMachines,
  matches: ({ isEtcdData }) => isEtcdData,
}

const admin = kubeconfig('administrators', '(super-)?admin')
const scheduler = kubeconfig('the scheduler', 'scheduler')
const controllers = kubeconfig('the controller manager', 'controller-manager')

const pki: Files = {
  name: 'Everything in /etc/kubernetes/pki',
  on: all,
  matches: ({ path }) => `${path}/`.startsWith('/etc/kubernetes/pki/'),
}

export const controlPlaneFiles: readonly Control[] = [
  modeControl('1.1.1', manifest('kube-apiserver'), 0o600),
  ownerControl('1.1.2', manifest('kube-apiserver')),
  modeControl('1.1.3', manifest('kube-controller-manager'), 0o600),
  ownerControl('1.1.4', manifest('kube-controller-manager')),
  modeControl('1.1.5', manifest('kube-scheduler'), 0o600),
  ownerControl('1.1.6', manifest('kube-scheduler')),
  modeControl('1.1.7', manifest('etcd'), 0o600),
  ownerControl('1.1.8', manifest('etcd')),
  { ...modeControl('1.1.9', network, 0o600), profile: true },
  ownerControl('1.1.10', network),
  modeControl('1.1.11', etcdData, 0o700),
  {
    ...ownerControl('1.1.12', etcdData, 'etcd'),
    deviation: {
      reason: 'etcd runs as root, as with kubeadm, so its data belongs to root.',
      onlyIf: ownedBy(etcdData, 'root:root'),
    },
  },
  modeControl('1.1.13', admin, 0o600),
  ownerControl('1.1.14', admin),
  modeControl('1.1.15', scheduler, 0o600),
  ownerControl('1.1.16', scheduler),
  modeControl('1.1.17', controllers, 0o600),
  ownerControl('1.1.18', controllers),
  ownerControl('1.1.19', pki),
  modeControl('1.1.20', files('Certificates', all, /\/pki\/.*\.crt$/), 0o644),
  modeControl('1.1.21', files('Private keys', all, /\/pki\/.*\.key$/), 0o600),
]
