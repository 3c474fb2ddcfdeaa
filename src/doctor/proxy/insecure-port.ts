import { confirmFirst } from '../correction.js'
import type { Mistake } from '../finding.js'

/** Texts shared by the haproxy and nginx rules about the API server's insecure port 8080. */
export const insecurePort = {
  rule: {
    title: 'The proxy publishes the insecure port of the API server',
    explanation:
      'Before Kubernetes 1.20, the API server could serve port 8080 without authentication or authorization. Later versions have no such ' +
      'port. Use the TLS port, 6443.',
  },
  confirmUnused: confirmFirst(
    'ss -Htn dport = :8080',
    'prints nothing on the balancers',
    'give those clients a kubeconfig for the TLS port',
  ),
  mistake: (backend: string): Omit<Mistake, 'correction'> => ({
    message: `${backend} forwards to port 8080 of the API servers.`,
    consequence:
      'Whoever reaches the proxy administers the cluster and reads all Secrets. From Kubernetes 1.20 on, the port is closed.',
    harm: 'exposes-data',
  }),
}
