/** What the virtual IP checks in src/check/ need to know about keepalived or Pacemaker. */
export interface VipChecks {
  /** The command suggested to the user when a balancer cannot take over the virtual IP. */
  repair: string
}
