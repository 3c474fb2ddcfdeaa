import { readFileSync } from 'node:fs'

/**
 * Whether this process can mount file systems. Root in a container often cannot: capabilities(7),
 * CAP_SYS_ADMIN is bit 21.
 */
export const mayMount = (): boolean => {
  const mask =
    /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0'
  return process.getuid?.() === 0 && ((BigInt(`0x${mask}`) >> 21n) & 1n) === 1n
}
