/** The current holder of each role, by machine name. Absent = none, or unknown. */
export interface Roles {
  etcdLeader?: string
  virtualIpHolder?: string
  controllerManager?: string
  scheduler?: string
  /** The API server that receives most connections through the endpoint. */
  apiServer?: string
  /** Machines that run an API server of this cluster. */
  apiServers: string[]
  /** Nodes that run CoreDNS. */
  dns: string[]
}
