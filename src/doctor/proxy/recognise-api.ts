/** What tells the purpose of a backend or upstream. */
export interface Clues {
  /** Its own name and those of its frontends. */
  names: readonly string[]
  serverAddresses: readonly string[]
  serverPorts: readonly (number | undefined)[]
  listenPorts: readonly (number | undefined)[]
  /** False if the proxy ends TLS or reads HTTP. */
  passesThrough: boolean
}

/** 16443 is the port of MicroK8s. */
const apiPorts = [6443, 16_443]
const kubernetes = /kube|k8s|k3s|k0s|rke|openshift|okd|ocp|talos/
const controlPlane = /api|master|control|(^|[^a-z])cp([^a-z]|$)/

/** Programs that are near Kubernetes in names, or that also use port 6443. */
const others =
  /ingress|traefik|istio|gateway|dashboard|router|apps|registry|konnectivity|etcd|oauth|keycloak|arcgis|esri|harbor|rancher.?ui/

const named = ({ names }: Clues, ...patterns: RegExp[]): boolean =>
  names.some((name) => patterns.every((pattern) => pattern.test(name.toLowerCase())))

const hasApiPort = (ports: Clues['serverPorts']): boolean =>
  ports.some((port) => port !== undefined && apiPorts.includes(port))

const isCertain = (clues: Clues): boolean => {
  if (!hasApiPort(clues.serverPorts)) return false
  if (named(clues, others)) return named(clues, /api.?server|(kube|k8s).?api(?!.?gateway)/)

  return (
    clues.passesThrough ||
    named(clues, kubernetes) ||
    named(clues, /api.?server|master|control.?plane/)
  )
}

const isLikely = (clues: Clues): boolean => {
  if (named(clues, others) || clues.serverPorts.length === 0) return false
  if (!clues.serverPorts.every((port) => port === undefined || [443, 7443, 8443].includes(port))) {
    return false
  }
  if (named(clues, /kube.?api.?server/)) return true
  if (!clues.passesThrough) return false
  if (hasApiPort(clues.listenPorts) || named(clues, kubernetes, /api/)) return true

  // Port 443 of a control plane is often an ingress.
  return (
    !clues.serverPorts.includes(443) &&
    (named(clues, kubernetes, controlPlane) || named(clues, /^apiserver/))
  )
}

/**
 * The backends that serve the Kubernetes API: those that the user names or that have its usual
 * port, or else those whose name or frontend says so.
 */
export const servingApi = <Backend>(
  backends: readonly Backend[],
  cluesOf: (backend: Backend) => Clues,
  names: readonly string[] = [],
): Backend[] => {
  const certain = backends.filter(
    (backend) =>
      isCertain(cluesOf(backend)) || cluesOf(backend).names.some((name) => names.includes(name)),
  )

  return certain.length > 0 ? certain : backends.filter((backend) => isLikely(cluesOf(backend)))
}

export const noApi =
  'no backend was recognised as the Kubernetes API, so only its syntax was checked. If it has one: --api-backend NAME'

/**
 * The backends that lead to the API server's previous port without authentication: by their name,
 * or because they have the API's hosts.
 */
export const servingInsecurePort = <Backend>(
  backends: readonly Backend[],
  cluesOf: (backend: Backend) => Clues,
): Backend[] => {
  const hostsOf = ({ serverAddresses }: Clues): string =>
    [...new Set(serverAddresses)].sort().join()

  const apiHosts = new Set(
    servingApi(backends, cluesOf).map((backend) => hostsOf(cluesOf(backend))),
  )

  // Control planes that also run applications often serve those on port 8080, behind port 80.
  const mayBeApplication = (clues: Clues): boolean =>
    named(clues, /web|www|app|ui\b|nginx|tomcat|jenkins|rancher/) ||
    (clues.listenPorts.includes(80) && !named(clues, /api|master/))

  return backends.filter((backend) => {
    const clues = cluesOf(backend)
    if (
      clues.serverPorts.length === 0 ||
      clues.serverPorts.some((port) => port !== 8080) ||
      named(clues, others)
    ) {
      return false
    }

    if (named(clues, /kube|k8s/, /api|insecure/)) return true

    return (
      apiHosts.has(hostsOf(clues)) &&
      named(clues, /kube|k8s|api|master|insecure|8080/) &&
      !mayBeApplication(clues)
    )
  })
}
