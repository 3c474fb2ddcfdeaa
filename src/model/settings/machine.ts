import { text } from './field-types.js'

export const machineSettings = {
  zone: text(
    'Failure domain, such as a rack or a room; becomes the label topology.kubernetes.io/zone.',
  ).optional(),
}
