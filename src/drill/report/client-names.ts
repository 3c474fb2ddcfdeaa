const requestNames: Readonly<Record<string, readonly [one: string, many: string]>> = {
  'new connection': ['new API connection', 'new API connections'],
  'new connection, one retry': ['retried API connection', 'retried API connections'],
  'new connection, IPv6': ['IPv6 connection to the API', 'IPv6 connections to the API'],
  'kept connection': ['API read on an open connection', 'API reads on open connections'],
  'HTTP/2 with ping': ['API read over HTTP/2', 'API reads over HTTP/2'],
  writes: ['API write', 'API writes'],
  watch: ['API watch', 'API watches'],
  'API server directly': ['request to an API server', 'requests to an API server'],
  'Service from a pod': ['API request from a pod', 'API requests from pods'],
  'Service from a node': ['API request from a node', 'API requests from nodes'],
  'pod to Service to pod': ['request between pods', 'requests between pods'],
  'pod to Service to pod, IPv6': ['IPv6 request between pods', 'IPv6 requests between pods'],
  DNS: ['DNS query', 'DNS queries'],
  'controller-manager at work': ['task for the controllers', 'tasks for the controllers'],
  'scheduler at work': ['task for the scheduler', 'tasks for the scheduler'],
}

/** Names the requests of a client in a sentence. A later release may have recorded other clients. */
export const nameRequests = (client: string): { one: string; many: string } => {
  const [one, many] = requestNames[client] ?? [`request of "${client}"`, `requests of "${client}"`]
  return { one, many }
}
