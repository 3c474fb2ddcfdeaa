import type { Control } from '../control.js'
import { atLeast, flagsOf, isFalse, isLoopback, isSet, isTrue, keepsGate } from '../settings.js'

const manager = flagsOf('kube-controller-manager')
const scheduler = flagsOf('kube-scheduler')
const profile = true

export const controllers: readonly Control[] = [
  {
    id: '1.3.1',
    title: 'The number of ended pods has a chosen limit',
    test: manager(atLeast(1), 'terminated-pod-gc-threshold'),
    profile,
  },
  {
    id: '1.3.2',
    title: 'The controller manager serves no profiles',
    test: manager(isFalse, 'profiling'),
    profile,
  },
  {
    id: '1.3.3',
    title: 'Each controller has its own account',
    test: manager(isTrue, 'use-service-account-credentials'),
  },
  {
    id: '1.3.4',
    title: 'The controller manager has the key for tokens',
    test: manager(isSet, 'service-account-private-key-file'),
  },
  { id: '1.3.5', title: 'Pods get the CA of the API server', test: manager(isSet, 'root-ca-file') },
  {
    id: '1.3.6',
    title: 'Kubelets may ask for server certificates',
    test: manager(keepsGate('RotateKubeletServerCertificate'), 'feature-gates'),
  },
  {
    id: '1.3.7',
    title: 'The controller manager listens only on loopback',
    test: manager(isLoopback, 'bind-address'),
  },
  {
    id: '1.4.1',
    title: 'The scheduler serves no profiles',
    test: scheduler(isFalse, 'profiling'),
    profile,
  },
  {
    id: '1.4.2',
    title: 'The scheduler listens only on loopback',
    test: scheduler(isLoopback, 'bind-address'),
  },
]
