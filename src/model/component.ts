/** Components that `quorate upgrade --only` can update separately. */
export const components = ['balancers', 'containerd', 'coredns', 'etcd'] as const
export type Component = (typeof components)[number]
