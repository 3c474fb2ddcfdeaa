// Heuristics that tell from ports and names which haproxy backends and nginx upstreams serve the
// Kubernetes API.

/** The properties from which the purpose of a backend or upstream is inferred. */
export interface BackendClues {
  /** Its own name and those of its frontends. */
  names: readonly string[]
  serverAddresses: readonly string[]
  serverPorts: readonly (number | undefined)[]
  listenPorts: readonly (number | undefined)[]
  /** False if the proxy terminates TLS or reads HTTP. */
  passesThrough: boolean
}

/** 16443 is the port of MicroK8s. */
const apiPorts = [6443, 16_443]
const kubernetesNames = /kube|k8s|k3s|k0s|rke|openshift|okd|ocp|talos/
const controlPlaneNames = /api|master|control|(^|[^a-z])cp([^a-z]|$)/

/** Services whose backends often have Kubernetes-like names, or also use port 6443. */
const otherServiceNames =
  /ingress|traefik|istio|gateway|dashboard|router|apps|registry|konnectivity|etcd|oauth|keycloak|arcgis|esri|harbor|rancher.?ui/

const hasNameMatching = ({ names }: BackendClues, ...patterns: RegExp[]): boolean =>
  names.some((name) => patterns.every((pattern) => pattern.test(name.toLowerCase())))

const hasApiPort = (ports: BackendClues['serverPorts']): boolean =>
  ports.some((port) => port !== undefined && apiPorts.includes(port))

const isCertainlyApi = (clues: BackendClues): boolean => {
  if (!hasApiPort(clues.serverPorts)) return false
  if (hasNameMatching(clues, otherServiceNames)) {
    return hasNameMatching(clues, /api.?server|(kube|k8s).?api(?!.?gateway)/)
  }

  return (
    clues.passesThrough ||
    hasNameMatching(clues, kubernetesNames) ||
    hasNameMatching(clues, /api.?server|master|control.?plane/)
  )
}

const isProbablyApi = (clues: BackendClues): boolean => {
  if (hasNameMatching(clues, otherServiceNames) || clues.serverPorts.length === 0) return false
  if (!clues.serverPorts.every((port) => port === undefined || [443, 7443, 8443].includes(port))) {
    return false
  }
  if (hasNameMatching(clues, /kube.?api.?server/)) return true
  if (!clues.passesThrough) return false
  if (hasApiPort(clues.listenPorts) || hasNameMatching(clues, kubernetesNames, /api/)) return true

  // Port 443 of a control plane is often an ingress, so a control plane name is not enough there.
  return (
    !clues.serverPorts.includes(443) &&
    (hasNameMatching(clues, kubernetesNames, controlPlaneNames) ||
      hasNameMatching(clues, /^apiserver/))
  )
}

/**
 * The backends that serve the Kubernetes API: those that the user names or that have its usual
 * port, or else those whose name or frontend says so.
 */
export const selectApiBackends = <Backend>(
  backends: readonly Backend[],
  getClues: (backend: Backend) => BackendClues,
  names: readonly string[] = [],
): Backend[] => {
  const certainBackends = backends.filter(
    (backend) =>
      isCertainlyApi(getClues(backend)) ||
      getClues(backend).names.some((name) => names.includes(name)),
  )

  return certainBackends.length > 0
    ? certainBackends
    : backends.filter((backend) => isProbablyApi(getClues(backend)))
}

export const noApiBackendReason =
  'no backend was recognised as the Kubernetes API, so only its syntax was checked. If it has one: --api-backend NAME'

/**
 * Selects the backends that forward to the API server's legacy unauthenticated port, recognised by
 * name or by having the same hosts as the API backend.
 */
export const selectInsecurePortBackends = <Backend>(
  backends: readonly Backend[],
  getClues: (backend: Backend) => BackendClues,
): Backend[] => {
  const getHostsKey = ({ serverAddresses }: BackendClues): string =>
    [...new Set(serverAddresses)].sort().join()

  const apiHosts = new Set(
    selectApiBackends(backends, getClues).map((backend) => getHostsKey(getClues(backend))),
  )

  // Control planes that also run applications often serve those on port 8080, behind port 80.
  const mayBeApplication = (clues: BackendClues): boolean =>
    hasNameMatching(clues, /web|www|app|ui\b|nginx|tomcat|jenkins|rancher/) ||
    (clues.listenPorts.includes(80) && !hasNameMatching(clues, /api|master/))

  return backends.filter((backend) => {
    const clues = getClues(backend)
    if (
      clues.serverPorts.length === 0 ||
      clues.serverPorts.some((port) => port !== 8080) ||
      hasNameMatching(clues, otherServiceNames)
    ) {
      return false
    }

    if (hasNameMatching(clues, /kube|k8s/, /api|insecure/)) return true

    return (
      apiHosts.has(getHostsKey(clues)) &&
      hasNameMatching(clues, /kube|k8s|api|master|insecure|8080/) &&
      !mayBeApplication(clues)
    )
  })
}
