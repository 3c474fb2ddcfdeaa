import type { CodeEntries } from '../problem.js'
import { defineCheckProblem } from './check.js'

/** Problems with the DNS names of the endpoint in a running cluster. */
export const endpointNameCodes = {
  'Q4501 endpoint-name-in-use': {
    title: 'Kubeconfigs use a name that the file removes',
    message: 'kubeconfigs from quorate use {name}, and would stop working; nothing was changed',
    remedy:
      'keep {name} in spec.endpoint.extraNames until all users have a new kubeconfig, or add --accept-loss',
    explain: `The API server certificates are valid only for the names in the file. Clients that use
another name refuse the connection. Move the name to spec.endpoint.extraNames, apply the file, and
distribute the output of quorate kubeconfig. Then remove the name.`,
    exit: 1,
  },
  'Q4502 endpoint-name-removed': {
    title: 'Endpoint name removed',
    message:
      'the API server certificates lose {names}, so kubeconfigs with such a server stop working',
    remedy:
      'give their users a new one: quorate kubeconfig. To keep a name, write it in spec.endpoint.extraNames',
    explain: `The API server certificates are valid only for the names in the file. quorate cannot
see which names clients use. Nodes and pods use none of them.`,
    exit: 1,
  },
  'Q5408 endpoint-name-leads-elsewhere': defineCheckProblem(
    'Endpoint name does not resolve to the API',
    'correct the DNS records of {name}. Until then, quorate kubectl works without them',
    `Kubeconfigs of users contain spec.endpoint.name. quorate resolves it on this computer. Each
address must be one of the cluster, or lead to a ready API server of this cluster. Nodes, pods and
quorate do not use the name, so this is a warning, and no change waits for it.`,
  ),
} satisfies CodeEntries
