// What the progress views say about each step. The title of a step states its result, for plans and
// events. Progress says what is happening instead, and afterwards what has happened.

import { stepTitles } from '../../model/step-titles.js'

export interface Action {
  /** Follows the name of the machine: "evicting pods". */
  ongoing: string
  /** "evicted pods" */
  finished: string
  /** The step changes nothing, so it is finished even if it reports no change. */
  isWait?: true
}

/** What an action can depend on, if one id stands for different work. */
export interface ActionContext {
  title: string
  /** The part of the step's id after the key in the table. */
  subject: string
  stageTitle: string | undefined
  /** The machine is in service, and it is its turn in a rollout. */
  isInRollout: boolean
}

export type ActionEntry = Action | ((context: ActionContext) => Action)

const act = (ongoing: string, finished: string, object = ''): Action => ({
  ongoing: `${ongoing} ${object}`.trimEnd(),
  finished: `${finished} ${object}`.trimEnd(),
})

const wait = (ongoing: string, finished: string): Action => ({ ongoing, finished, isWait: true })

const apply = (object: string): Action => act('applying', 'applied', object)
const configure = (object: string): Action => act('configuring', 'configured', object)
const install = (object: string): Action => act('installing', 'installed', object)
const remove = (object: string): Action => act('removing', 'removed', object)
const start = (object: string): Action => act('starting', 'started', object)
const update = (object: string): Action => act('updating', 'updated', object)
const upload = (object: string): Action => act('uploading', 'uploaded', object)

const drain = act('draining', 'drained', 'the node')
const configureNodes = act('setting', 'set', 'the pod subnets, zones and taints of the nodes')
const saveTestedBackup = act('saving and testing', 'saved and tested', 'a backup')
const saveSnapshot = act('saving', 'saved', 'a snapshot of etcd')

/** The actions of steps that belong to a stage, by the id of the stage and then of the phase. */
export const actionsByStage = {
  bundle: {
    'bundle/debian': act('downloading', 'downloaded', 'Debian packages for the images'),
    'bundle/images': act('building', 'built', 'the container images'),
    'bundle/kubernetes': ({ title }) => act('fetching', 'fetched', title),
    'bundle/packages': act('downloading', 'downloaded', 'Debian packages for the load balancers'),
    'bundle/programs': ({ title }) =>
      title === stepTitles.compiledBinaries
        ? act('compiling', 'compiled', 'binaries')
        : act('downloading', 'downloaded', title),
    'bundle/releases': ({ title }) => act('downloading', 'downloaded', title),
    'bundle/rootfs': act('building', 'built', 'the root file system of the machines'),
  },
  lab: { 'lab/boot': act('booting', 'booted', 'the machine') },
  'your-etcd': { 'etcd/usable': wait('checking the external etcd', 'the external etcd is usable') },
  host: {
    'hosted/host': wait('connecting to the host cluster', 'connected to the host cluster'),
    'hosted/images': upload('images to the nodes of the host cluster'),
    'hosted/version': update('the control plane pods'),
  },
  machines: {
    'machines/reach': wait('connecting over SSH', 'connected over SSH'),
    'machines/renew': act('renewing', 'renewed', 'expired certificates'),
    'machines/upload': upload('binaries and images'),
    'nodes/drain': drain,
    'machines/install': ({ isInRollout }) =>
      isInRollout
        ? act('installing binaries and restarting their services', 'installed binaries')
        : install('binaries'),
    'machines/configure': ({ isInRollout }) =>
      isInRollout
        ? apply('the new configuration')
        : act('writing', 'wrote', 'configuration and certificates'),
  },
  images: {
    'images/load': ({ title }) =>
      title === stepTitles.removedImages ? remove('images') : act('loading', 'loaded', 'images'),
  },
  balancer: {
    'balancer/peers': act('announcing', 'announced', 'the new load balancers to the running ones'),
    'balancer/release': act('moving', 'moved', 'the virtual IP off former load balancers'),
    'balancer/start': start('the load balancer'),
    'balancer/settle': act('assigning', 'assigned', 'the virtual IP'),
    'balancer/external': wait(
      'waiting for your load balancer to reach an API server',
      'your load balancer reaches an API server',
    ),
    'balancer/retire': remove('the previous load balancer'),
  },
  etcd: {
    'etcd/initialise': act('preparing', 'prepared', 'the etcd member'),
    'etcd/start': start('etcd'),
  },
  hosted: {
    'hosted/routes': update('the routes from the host cluster to the pods'),
    'hosted/declare': apply('the control plane in the host cluster'),
  },
  'control-plane': {
    'control-plane/start': ({ isInRollout }) =>
      isInRollout
        ? act('restarting', 'restarted', 'the control plane')
        : start('the control plane'),
    'control-plane/answer': wait('waiting for an API server to respond', 'an API server responds'),
  },
  workers: {
    'worker/start': start('the kubelet'),
    'nodes/uncordon': act('uncordoning', 'uncordoned', 'the node'),
  },
  membership: {
    'etcd/promote': act('promoting', 'promoted', 'the etcd member from learner to voter'),
    'etcd/retire': remove('stale etcd members'),
    'etcd/remove': remove('the data of its former etcd member'),
  },
  'etcd-space': { 'etcd/writable': act('freeing', 'freed', 'space in etcd') },
  cluster: {
    'cluster/nodes': configureNodes,
    'cluster/nodes-first': configureNodes,
    'cluster/plugin': apply('the manifest of the network plugin'),
    'cluster/objects': apply('kube-proxy, CoreDNS and the test pods'),
    'cluster/kubeadm': act('storing', 'stored', 'the configuration for kubeadm'),
  },
  registration: {
    'nodes/register': wait('waiting for the nodes to register', 'all nodes have registered'),
  },
  claims: {
    'claims/hold': wait('waiting for the health checks to pass', 'the health checks pass'),
    'dns/placement': update('the CoreDNS replicas and their placement'),
  },
  rollout: {
    gate: ({ subject }) =>
      wait(
        `checking the cluster's health before changing ${subject.split('/').at(-1)}`,
        'the cluster is ready for the next change',
      ),
  },
  reboot: { 'reboot/machine': act('preparing to reboot', 'rebooted') },
  update: {
    'update/machine': ({ stageTitle = 'the component' }) =>
      update(stageTitle === 'Load balancers' ? 'the load balancer' : stageTitle),
  },
  leave: {
    'leave/gate': wait('checking the machines that stay', 'the machines that stay are healthy'),
    'leave/obstacles': wait('checking that its pods can move', 'its pods can move'),
    'leave/cordon': act('cordoning', 'cordoned', 'the node'),
    'leave/drain': drain,
    'leave/turn': wait('checking the other machines', 'the other machines are healthy'),
    'leave/end': act('taking', 'took', 'the machine out of service'),
    'leave/retire': remove('the etcd member'),
    'leave/stop': remove('the machine from the cluster'),
  },
  removal: {
    'removal/hosted': remove('the control plane from its host cluster'),
    'removal/host': remove('the cluster from the host'),
    'removal/keys': act('deleting', 'deleted', 'the keys from this computer'),
  },
  backup: {
    'backup/save': act('saving', 'saved', 'a backup'),
    'takeover/backup': saveTestedBackup,
  },
  'etcd-backup': { 'backup/etcd': saveTestedBackup },
  restore: {
    'restore/upload': upload('the snapshot'),
    'restore/stop': act(
      'stopping the control plane and setting its data aside',
      'stopped the control plane and set its data aside',
    ),
  },
  restored: {
    'restore/alarms': act('disarming', 'disarmed', 'the etcd alarms of the previous cluster'),
    'restore/serve': act('putting', 'put', 'the restored data into service'),
    'restore/follow': act('switching', 'switched', 'the nodes to the restored data'),
  },
  recovery: {
    'recovery/begin': act('creating', 'created', 'a new etcd cluster from its data'),
    'recovery/leave': act('setting', 'set', 'its etcd data aside'),
  },
  addons: {
    'addons/built-in': install('the built-in add-ons'),
    'addons/volumes': configure('the directory of the local volumes'),
    'addons/manifests': apply('your manifests'),
    'addons/charts': install('your charts'),
  },
  replaced: { 'addons/replaced': remove('the disabled components') },
  'fast-failover': { 'fast-failover/service': configure('fast failover') },
  hardening: {
    'hardening/exempt': act('exempting', 'exempted', 'existing workloads from Pod Security'),
    'hardening/namespaces': update('the Pod Security exemptions of namespaces'),
    'hardening/files': act(
      'setting file modes and removing unused keys',
      'set file modes and removed unused keys',
    ),
  },
  secrets: { 'secrets/rewrite': act('rewriting', 'rewrote', 'all Secrets') },
  'pod-network': {
    'pod-network/begin': act('marking', 'marked', 'the node for the change of the pod network'),
    'pod-network/agents': act('stopping', 'stopped', 'the agents of the previous network plugin'),
    'pod-network/clean': remove('the previous pod network'),
    'pod-network/pods': act('recreating', 'recreated', 'the system pods'),
    'pod-network/end': act('completing', 'completed', 'the change of the pod network'),
  },
  routes: { 'pod-network/routes': act('adding', 'added', 'routes to the new nodes') },
  'proxy-mode': { 'takeover/proxy-rules': remove('the rules of the previous kube-proxy mode') },
  takeover: {
    'takeover/files': act('setting', 'set', 'the previous configuration aside'),
    'takeover/names': act('adding', 'added', "the new endpoint to the API server's certificate"),
    'takeover/balancers': act('taking over', 'took over', 'the load balancers'),
    'takeover/flags': remove('kubelet flags that are not in the cluster file'),
    'takeover/pods': wait('waiting for its pods to become Ready', 'its pods are Ready'),
  },
} as const satisfies Record<string, Record<string, ActionEntry>>

/** The actions of commands that list their steps, and of work outside any plan. */
export const actionsWithoutStage: Readonly<Record<string, ActionEntry>> = {
  backup: saveSnapshot,
  'bundle/export': act('writing', 'wrote', 'the archive'),
  'bundle/import': act('unpacking', 'unpacked', 'the archive'),
  'bundle/verify': act('verifying', 'verified', 'the digests'),
  'drain/machine': drain,
  'etcd/defragment': act('defragmenting', 'defragmented', 'the etcd members, one after another'),
  'etcd/disarm': act('disarming', 'disarmed', 'the etcd alarms whose cause is gone'),
  'etcd/move-leader': act('handing over', 'handed over', 'the etcd leadership'),
  'etcd/snapshot': saveSnapshot,
  'fence/machine': act('fencing', 'fenced', 'the machine'),
  'heal/faults': remove('what a drill has left behind'),
  'heal/power': ({ subject }) => act('turning on', 'turned on', subject),
  'images/list': update('the list of loaded images'),
  'images/read': ({ subject }) => wait(`reading ${subject}`, `read ${subject}`),
  'lab/remove': act('deleting', 'deleted', 'the machine and its disk'),
  'set-aside/prune': act('deleting', 'deleted', 'what was set aside'),
}
