/** The Debian packages of a manager. Only balancers get them. */
export interface Packages {
  /** Paths that exist when the packages are installed. */
  programs: readonly string[]
  /** `A|B` = the first that the distribution has. The last one is that of Debian. */
  names: readonly string[]
}
