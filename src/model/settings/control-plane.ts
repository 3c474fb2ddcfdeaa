// The schema of `spec.controlPlane` in the cluster file: configuration files and kubeadm patches
// for the control plane components.

import { z } from 'zod'
import { localFile, secretFile } from './field-types.js'

const referencedFiles = z
  .array(secretFile('A file, relative to this file. Secret.'))
  .meta({ description: 'Files that the other files refer to, as /etc/kubernetes/quorate/NAME.' })

const files = z.strictObject({
  apiServer: z
    .strictObject({
      'admission-control-config-file': localFile('An AdmissionConfiguration.'),
      'audit-policy-file': localFile(
        'An audit Policy. By default, the log is /var/log/kubernetes/audit/audit.log.',
      ),
      'audit-webhook-config-file': secretFile('A kubeconfig for the audit webhook. Secret.'),
      'authentication-config': localFile('An AuthenticationConfiguration.'),
      'authentication-token-webhook-config-file': secretFile(
        'A kubeconfig for the token webhook. Secret.',
      ),
      'authorization-config': localFile('An AuthorizationConfiguration.'),
      'authorization-webhook-config-file': secretFile(
        'A kubeconfig for the authorization webhook. Secret.',
      ),
      'egress-selector-config-file': localFile('An EgressSelectorConfiguration.'),
      'encryption-provider-config': secretFile('An EncryptionConfiguration. Secret.'),
      'oidc-ca-file': localFile('The CA certificate of the OIDC provider.'),
      'token-auth-file': secretFile('Static tokens. Secret.'),
      'tracing-config-file': localFile('A TracingConfiguration.'),
      others: referencedFiles,
    })
    .partial()
    .meta({ description: 'Files for the API server, flag: path.' }),
  controllerManager: z
    .strictObject({
      'cloud-config': secretFile('Settings of the cloud provider. Secret.'),
      others: referencedFiles,
    })
    .partial()
    .meta({ description: 'Files for the controller manager, flag: path.' }),
  scheduler: z
    .strictObject({ config: localFile('A KubeSchedulerConfiguration.'), others: referencedFiles })
    .partial()
    .meta({ description: 'Files for the scheduler, flag: path.' }),
})

export const controlPlaneSettings = {
  files: files
    .partial()
    .meta({
      description:
        'Files on this computer that quorate copies to the control plane, mounts, and passes in a flag.',
    })
    .optional(),
  patches: z
    .array(localFile('A file with the name TARGET[SUFFIX][+TYPE].yaml or .json, as for kubeadm.'))
    .meta({
      description:
        "kubeadm patches for the static pods. They apply after quorate's, in the order of their names.",
    })
    .optional(),
}
