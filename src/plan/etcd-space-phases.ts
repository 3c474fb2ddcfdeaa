import { all, phase, type Stage } from './phases.js'

const afterDisarm = [all('etcd/writable')]

/**
 * Ends a NOSPACE alarm after the members have restarted, and before objects are written. In a
 * downgrade, kube-proxy changes before the control planes, so its objects cannot wait for them.
 */
export const buildEtcdSpaceStage = (isDowngrade: boolean): Stage => ({
  id: 'etcd-space',
  title: 'Space in etcd',
  phases: [phase('etcd/writable', 'etcd accepts writes', 'cluster', [all('control-plane/answer')])],
  delays: {
    'cluster/nodes': afterDisarm,
    'cluster/nodes-first': afterDisarm,
    'cluster/plugin': afterDisarm,
    ...(isDowngrade ? {} : { 'cluster/objects': afterDisarm }),
  },
})
