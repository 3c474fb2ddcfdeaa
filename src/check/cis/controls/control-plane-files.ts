import { controlPlanes, etcdMachines, nodes } from '../../../model/cluster.js'
import type { Control } from '../control.js'
import {
  type FileSelector,
  modeControl,
  ownerControl,
  selectFiles,
  testFileOwner,
} from '../files.js'

const selectManifest = (component: string): FileSelector =>
  selectFiles(
    `Manifest of ${component}`,
    controlPlanes,
    new RegExp(`^/etc/kubernetes/manifests/${component}\\.yaml$`),
  )

const selectKubeconfig = (name: string, pattern: string): FileSelector =>
  selectFiles(
    `Kubeconfig of ${name}`,
    controlPlanes,
    new RegExp(`^/etc/kubernetes/${pattern}\\.conf$`),
  )

const listAllMachines: FileSelector['on'] = ({ machines }) => [...machines]

const cniConfig = selectFiles('Configuration of the network plugin', nodes, /^\/etc\/cni\/net\.d\//)

const etcdData: FileSelector = {
  name: 'Data directory of etcd',
  on: etcdMachines,
  matches: ({ isEtcdData }) => isEtcdData,
}

const adminKubeconfig = selectKubeconfig('administrators', '(super-)?admin')
const schedulerKubeconfig = selectKubeconfig('the scheduler', 'scheduler')
const controllerManagerKubeconfig = selectKubeconfig('the controller manager', 'controller-manager')

const pki: FileSelector = {
  name: 'Everything in /etc/kubernetes/pki',
  on: listAllMachines,
  matches: ({ path }) => `${path}/`.startsWith('/etc/kubernetes/pki/'),
}

/** CIS section 1.1: permissions and ownership of the control plane's files. */
export const controlPlaneFileControls: readonly Control[] = [
  modeControl('1.1.1', selectManifest('kube-apiserver'), 0o600),
  ownerControl('1.1.2', selectManifest('kube-apiserver')),
  modeControl('1.1.3', selectManifest('kube-controller-manager'), 0o600),
  ownerControl('1.1.4', selectManifest('kube-controller-manager')),
  modeControl('1.1.5', selectManifest('kube-scheduler'), 0o600),
  ownerControl('1.1.6', selectManifest('kube-scheduler')),
  modeControl('1.1.7', selectManifest('etcd'), 0o600),
  ownerControl('1.1.8', selectManifest('etcd')),
  { ...modeControl('1.1.9', cniConfig, 0o600), profile: true },
  ownerControl('1.1.10', cniConfig),
  modeControl('1.1.11', etcdData, 0o700),
  {
    ...ownerControl('1.1.12', etcdData, 'etcd'),
    deviation: {
      reason: 'etcd runs as root, as with kubeadm, so its data belongs to root.',
      onlyIf: testFileOwner(etcdData, 'root:root'),
    },
  },
  modeControl('1.1.13', adminKubeconfig, 0o600),
  ownerControl('1.1.14', adminKubeconfig),
  modeControl('1.1.15', schedulerKubeconfig, 0o600),
  ownerControl('1.1.16', schedulerKubeconfig),
  modeControl('1.1.17', controllerManagerKubeconfig, 0o600),
  ownerControl('1.1.18', controllerManagerKubeconfig),
  ownerControl('1.1.19', pki),
  modeControl('1.1.20', selectFiles('Certificates', listAllMachines, /\/pki\/.*\.crt$/), 0o644),
  modeControl('1.1.21', selectFiles('Private keys', listAllMachines, /\/pki\/.*\.key$/), 0o600),
]
