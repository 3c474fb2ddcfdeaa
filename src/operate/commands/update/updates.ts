import type { Component } from '../../../model/component.js'
import type { FindUpdate } from './component-update.js'
import { findBalancerUpdate } from './update-balancers.js'
import { findContainerdUpdate } from './update-containerd.js'
import { findCorednsUpdate } from './update-coredns.js'
import { findEtcdUpdate } from './update-etcd.js'

/** The components that `quorate upgrade --only` can update, and how to find each update. */
export const updates: Readonly<Record<Component, { title: string; find: FindUpdate }>> = {
  balancers: { title: 'Load balancers', find: findBalancerUpdate },
  containerd: { title: 'containerd', find: findContainerdUpdate },
  coredns: { title: 'CoreDNS', find: findCorednsUpdate },
  etcd: { title: 'etcd', find: findEtcdUpdate },
}
