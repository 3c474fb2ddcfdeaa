/**
 * What the checks of the virtual IP need to know of a manager. src/check/virtual-ip.ts and
 * majority.ts have the claims.
 */
export interface Checks {
  /** A command for a balancer that cannot take over the address. */
  repair: string
}
