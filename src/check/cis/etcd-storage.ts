// CIS benchmark tests of etcd: Secrets are encrypted at rest, and etcd has its own CA. The
// callbacks return [whether the control is met, evidence].

import { splitPemBlocks } from '../../base/pem.js'
import { type ControlTest, evaluateSources } from './control.js'

/** aesgcm is not accepted: its key must be replaced after 200,000 writes. */
const acceptedProviders = ['aescbc', 'secretbox', 'kms']

export const encryptedSecretsTest: ControlTest = {
  run: ({ secrets }) =>
    evaluateSources([secrets], (counts) => {
      const providerCounts = Object.entries(counts)
      if (providerCounts.length === 0) throw new Error('etcd has no Secret')

      const descriptions = providerCounts.map(
        ([provider, count]) =>
          `${count} ${provider === 'identity' ? 'in plain text' : `encrypted with ${provider}`}`,
      )

      return [
        providerCounts.every(([provider]) => acceptedProviders.includes(provider)),
        `Secrets: ${descriptions.join(', ')}`,
      ]
    }),
  remedy:
    'write all Secrets again. With the key of the hardened profile, quorate secrets rotate-key does that',
}

/** The certificates of a PEM bundle, without whitespace so that they can be compared. */
const listCertificates = (pem: string): string[] =>
  splitPemBlocks(pem, 'CERTIFICATE').map((block) => block.replace(/\s/g, ''))

export const separateEtcdCATest: ControlTest = {
  run: ({ components, ca }) =>
    evaluateSources(components.etcd, ({ flags, files }) => {
      const path = flags['trusted-ca-file']
      if (!path) return [false, 'no --trusted-ca-file']

      const trustedPem = files['trusted-ca-file']
      if (trustedPem === undefined) throw new Error(`${path} could not be read`)

      const isShared = listCertificates(trustedPem).some((certificate) =>
        listCertificates(ca).includes(certificate),
      )
      return [
        !isShared,
        `${path} ${isShared ? 'contains' : 'does not contain'} the CA of Kubernetes`,
      ]
    }),
  absent: 'no machine of the cluster runs etcd',
  field: 'spec.etcd.extraArgs.trusted-ca-file',
}
