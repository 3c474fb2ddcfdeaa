import type { Packages } from '../packages.js'

export const packages: Packages = {
  programs: ['/usr/sbin/keepalived'],
  names: ['keepalived'],
}
