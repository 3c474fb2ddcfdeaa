import { filterLog } from '../../log-filter/log.js'
import type { PublicNames } from '../../log-filter/tokens.js'

/** Headings of the commands that print only versions, sizes, addresses and unit names. */
const safeHeadings = new Set([
  '=== cat /etc/os-release',
  '=== uname -srm',
  '=== cat /usr/local/share/quorate/versions',
  '=== df -h --output=target,fstype,size,avail,pcent,ipcent / /var/lib/etcd /var/lib/containerd',
  '=== ip -brief address',
  '=== failed units',
])

const logHeading = /^=== (?:journalctl [\w *-]+|tail -n \d+ \/var\/log\/pods\/[\w./-]+)$/

/** Filters the output of guest/observe/logs.sh. A section that is not listed counts as a log. */
export const filterMachineLogs = (output: string, names: PublicNames): string => {
  const sections = output.split(/(?<=\n)(?==== )/).map((section) => {
    const [heading = ''] = section.split('\n', 1)
    if (safeHeadings.has(heading)) return section
    if (logHeading.test(heading)) return heading + filterLog(section.slice(heading.length), names)

    return filterLog(section, names)
  })

  return sections.join('')
}
