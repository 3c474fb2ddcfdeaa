/**
 * The Debian packages of keepalived or Pacemaker, and how they share a host with the user's own
 * services. Only balancers get them.
 */
export interface Packages {
  /** Paths that exist when the packages are installed. */
  binaries: readonly string[]
  /** Further commands of these packages that scripts call. */
  tools?: readonly string[]
  /** `A|B` = the first that the distribution has. The last one is that of Debian. */
  names: readonly string[]
  /** Source packages whose installed parts are updated together with them. */
  sources: readonly string[]
  /** Services of other packages that Debian would start with them. They stay off. */
  unusedUnits: readonly string[]
  /** The daemons choose the interface for the virtual IP themselves, by the routes of the host. */
  findsInterface?: boolean
  /** Files that the daemons write outside of their own directories. */
  writes: readonly string[]
  /**
   * Script in guest/ that stops the manager and deletes its files, if they belong to quorate. A
   * part of guest/leave/remove-cluster.sh.
   */
  leave: string
  /**
   * For daemons that can serve only one purpose on a host, whether they run or not. Both are
   * scripts in guest/.
   */
  otherUse?: {
    /**
     * Changes nothing. Prints `other-use SIGN` if the user relies on the daemons, or `idle` if they
     * only have Debian's defaults.
     */
    find: string
    /** Resets idle daemons to their freshly installed state. */
    free: string
  }
}
