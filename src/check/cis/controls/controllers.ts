import type { Control } from '../control.js'
import {
  atLeast,
  bindsToLoopback,
  createFlagTester,
  isFalse,
  isSet,
  isTrue,
  keepsFeatureGate,
} from '../settings.js'

const testManagerFlags = createFlagTester('kube-controller-manager')
const testSchedulerFlags = createFlagTester('kube-scheduler')

/** CIS sections 1.3 and 1.4: the controller manager and the scheduler. */
export const controllerControls: readonly Control[] = [
  {
    id: '1.3.1',
    title: 'The number of terminated pods has an explicit limit',
    test: testManagerFlags(atLeast(1), 'terminated-pod-gc-threshold'),
    profile: true,
  },
  {
    id: '1.3.2',
    title: 'The controller manager serves no profiles',
    test: testManagerFlags(isFalse, 'profiling'),
    profile: true,
  },
  {
    id: '1.3.3',
    title: 'Each controller has its own account',
    test: testManagerFlags(isTrue, 'use-service-account-credentials'),
  },
  {
    id: '1.3.4',
    title: 'The controller manager has the key for tokens',
    test: testManagerFlags(isSet, 'service-account-private-key-file'),
  },
  {
    id: '1.3.5',
    title: 'Pods get the CA of the API server',
    test: testManagerFlags(isSet, 'root-ca-file'),
  },
  {
    id: '1.3.6',
    title: 'Kubelets may request server certificates',
    test: testManagerFlags(keepsFeatureGate('RotateKubeletServerCertificate'), 'feature-gates'),
  },
  {
    id: '1.3.7',
    title: 'The controller manager listens only on loopback',
    test: testManagerFlags(bindsToLoopback, 'bind-address'),
  },
  {
    id: '1.4.1',
    title: 'The scheduler serves no profiles',
    test: testSchedulerFlags(isFalse, 'profiling'),
    profile: true,
  },
  {
    id: '1.4.2',
    title: 'The scheduler listens only on loopback',
    test: testSchedulerFlags(bindsToLoopback, 'bind-address'),
  },
]
