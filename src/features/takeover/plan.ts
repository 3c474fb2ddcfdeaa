import { hasVirtualIp, nodes } from '../../model/cluster.js'
import { all, oneByOne, phase, type Stage, same } from '../../plan/phases.js'

/** What a change has to do because kubeadm built the cluster. */
export interface TakeoverNeeds {
  /** The machines that `quorate adopt` found, and that are not taken over yet. */
  machines: readonly string[]
  /**
   * An API server that listens on all addresses must release the port for a load balancer beside
   * it.
   */
  releasesPort: boolean
  /** The control planes that need new SANs, because the endpoint moves away from one of them. */
  renamed?: readonly string[]
}

export const backupStage: Stage = {
  id: 'backup',
  title: 'Backup',
  phases: [phase('takeover/backup', 'a backup is saved, and etcd starts with it', 'cluster')],
}

/**
 * The phases that bring kubeadm's machines under quorate's management, and the regular phases that
 * must wait for them.
 */
export const takeoverStage = ({ machines, releasesPort, renamed = [] }: TakeoverNeeds): Stage => {
  const hasPendingMachines = (): boolean => machines.length > 0
  return {
    id: 'takeover',
    title: 'Takeover',
    phases: [
      phase(
        'takeover/files',
        'the previous configuration is set aside',
        (cluster) => cluster.machines.filter(({ name }) => machines.includes(name)),
        [same('machines/reach')],
      ),
      phase(
        'takeover/names',
        'the certificate of the API server is valid for the new endpoint',
        (cluster) => cluster.machines.filter(({ name }) => renamed.includes(name)),
        [same('takeover/files'), same('machines/reach')],
      ),
      // First, because quorate's load balancers notice an API server that is about to stop.
      phase(
        'takeover/balancers',
        'the load balancers run the configuration of quorate',
        'cluster',
        [all('machines/upload')],
        {
          applies: (cluster) => hasPendingMachines() && hasVirtualIp(cluster),
          risk: 'failover',
        },
      ),
      phase(
        'takeover/flags',
        'its kubelet has only the flags of the cluster file',
        (cluster) => nodes(cluster).filter(({ name }) => machines.includes(name)),
        [same('machines/configure'), same('control-plane/start'), same('worker/start')],
        { rollout: oneByOne },
      ),
      // After the load balancer of the machine, through which its kubelet may report.
      phase(
        'takeover/pods',
        'its pods are Ready again',
        (cluster) => nodes(cluster).filter(({ name }) => machines.includes(name)),
        [same('takeover/flags'), same('balancer/start')],
        { awaits: true, rollout: oneByOne },
      ),
    ],
    // Each regular phase on the left waits for those on the right. `claims/hold` runs the final
    // health checks.
    delays: {
      'machines/renew': [same('takeover/files')],
      'machines/upload': [all('takeover/names')],
      'nodes/drain': [all('takeover/balancers')],
      'machines/install': [all('takeover/balancers')],
      'balancer/peers': [all('takeover/balancers')],
      'balancer/start': releasesPort ? [same('control-plane/start')] : [],
      'claims/hold': [all('takeover/pods')],
    },
  }
}
