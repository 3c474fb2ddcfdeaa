import { pemBlocks } from '../../base/pem.js'
import { evaluateEach, type Test } from './control.js'

/** aesgcm is not among them: its key must be replaced after 200,000 writes. */
const goodProviders = ['aescbc', 'secretbox', 'kms']

export const encryptedSecrets: Test = {
  run: ({ secrets }) =>
    evaluateEach([secrets], (counts) => {
      const found = Object.entries(counts)
      if (found.length === 0) throw new Error('etcd has no Secret')

      const parts = found.map(
        ([provider, count]) =>
          `${count} ${provider === 'identity' ? 'in plain text' : `encrypted with ${provider}`}`,
      )

      return [
        found.every(([provider]) => goodProviders.includes(provider)),
        `Secrets: ${parts.join(', ')}`,
      ]
    }),
  remedy:
    'write all Secrets again. With the key of the hardened profile, quorate secrets rotate-key does that',
}

export const separateEtcdCa: Test = {
  run: ({ programs, ca }) =>
    evaluateEach(programs.etcd, ({ flags, files }) => {
      const [path, text] = [flags['trusted-ca-file'], files['trusted-ca-file']]
      if (!path) return [false, 'no --trusted-ca-file']
      if (text === undefined) throw new Error(`${path} could not be read`)

      const content = (pem: string): string[] =>
        pemBlocks(pem, 'CERTIFICATE').map((block) => block.replace(/\s/g, ''))

      const isShared = content(text).some((one) => content(ca).includes(one))
      return [
        !isShared,
        `${path} ${isShared ? 'contains' : 'does not contain'} the CA of Kubernetes`,
      ]
    }),
  absent: 'no machine of the cluster runs etcd',
  field: 'spec.etcd.extraArgs.trusted-ca-file',
}
