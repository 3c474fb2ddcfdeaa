/** What the virtual IP checks in src/check/ need to know about a manager. */
export interface VipChecks {
  /** A command for a balancer that cannot take over the address. */
  repair: string
}
