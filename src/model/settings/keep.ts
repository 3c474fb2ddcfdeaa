// The schema of the `keep` fields in the cluster file. When `quorate adopt` takes over a kubeadm
// cluster, they record the existing settings that quorate preserves instead of applying its own.

import { z } from 'zod'
import { text } from './field-types.js'

const optionalBoolean = (description: string): z.ZodOptional<z.ZodBoolean> =>
  z.boolean().meta({ description, default: false }).optional()

export const machineKeepSettings = {
  keep: z
    .strictObject({
      kubelet: z
        .string()
        .regex(/^(\/[\w.+-]+)+$/, 'an absolute path of letters, digits and ._+-')
        .meta({ description: 'Path of the kubelet binary that runs on this machine.' }),
      kubeletVersion: z
        .string()
        .regex(/^v1\.\d+\.\d+$/, 'a version such as v1.33.4')
        .meta({
          description:
            'The version of that kubelet, if it has an older minor version than the control plane.',
        })
        .optional(),
      cgroupDriver: z
        .enum(['systemd', 'cgroupfs'])
        .meta({ description: 'The cgroup driver of its kubelet and its containerd.' }),
      serverTLSBootstrap: optionalBoolean(
        'The kubelet requests its serving certificate from the cluster, instead of signing it itself.',
      ),
      apiOnAllAddresses: optionalBoolean(
        'Its API server listens on all addresses of the machine, unless a load balancer there needs the same port.',
      ),
    })
    .meta({
      description:
        'Written by quorate adopt: containerd, the network plugins, the kubelet binary and its serving certificate stay as they are. quorate upgrade ends this, and drains the node.',
    })
    .optional(),
}

export const keepSettings = {
  keep: z
    .strictObject({
      unverifiedKubelets: optionalBoolean(
        'API servers do not verify the serving certificates of kubelets. This also applies while any machine has keep.',
      ),
      kubeProxy: z
        .strictObject({
          mode: z
            .enum(['iptables', 'ipvs'])
            .meta({ description: 'The mode of kube-proxy, instead of nftables.' }),
          image: text('A kube-proxy image that has the binaries for this mode. New nodes pull it.'),
        })
        .meta({
          description:
            'kube-proxy keeps its mode and its image. quorate upgrade ends this, unless the cluster has Calico, or the Service subnet overlaps the machine subnet.',
        })
        .optional(),
      etcdImage: z
        .string()
        .regex(/^\S+:v?3\.\d+\.\d+[\w.-]*$/, 'an image whose tag begins with the version of etcd')
        .meta({
          description: 'The etcd image, used while its version is newer than that of quorate.',
        })
        .optional(),
      overlappingSubnets: optionalBoolean(
        'The pod and Service subnets may overlap the machine subnet, as they did before.',
      ),
      apiOnAllAddresses: optionalBoolean(
        'API servers listen on all addresses of their machines, such as that of kube-vip, unless a load balancer there needs the same port.',
      ),
      podsBypassBalancer: optionalBoolean(
        'The kubernetes Service sends pods directly to the API servers, and not to the endpoint.',
      ),
      corefile: optionalBoolean('quorate does not manage the coredns ConfigMap (the Corefile).'),
    })
    .meta({
      description:
        'Written by quorate adopt: what stays as it was in a cluster that kubeadm built.',
    })
    .optional(),
}
