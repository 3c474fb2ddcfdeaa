import { stringify } from 'yaml'

type FormatOptions = Exclude<Parameters<typeof stringify>[2], string | number | undefined>

/**
 * YAML for another program. Kubernetes, kubeadm, etcd and Python read version 1.1, in which texts
 * such as `no`, `off` and `0640` need quotes.
 */
export const formatYaml = (value: unknown, options: FormatOptions = {}): string =>
  stringify(value, { compat: 'yaml-1.1', ...options })
