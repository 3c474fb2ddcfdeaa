/** kube-apiserver's default for --service-node-port-range. */
export const defaultNodePortRange = '30000-32767'
