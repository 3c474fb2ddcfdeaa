import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { shellQuote } from '../machine/process.js'
import { type BackupLocation, withProblems } from './location.js'

/** Each part is the output of one command. */
const partBytes = 4 * 1024 ** 2

/**
 * A directory on a machine of the cluster. A missing directory is empty. It only writes small files,
 * such as the marker of a test restore.
 */
export const openMachineLocation = (
  machine: Pick<Machine, 'name' | 'sh' | 'write'>,
  directory: string,
): BackupLocation => {
  const quotePath = (name: string): string => shellQuote(`${directory}/${name}`)

  return withProblems({
    name: `${machine.name}:${directory}`,
    list: async () => {
      const script = guestScript('observe/backup-list.sh', { directory })
      const { stdout } = await machine.sh(script, { timeoutMs: 20_000 })

      return [...stdout.matchAll(/^(\d+) (.+)$/gm)].map(([, bytes, name = '']) => ({
        name,
        bytes: Number(bytes),
      }))
    },
    prepare: async () => {},
    write: async (name, source) => {
      const parts: Uint8Array[] = []
      for await (const part of source) parts.push(part)

      const content = Buffer.concat(parts)
      await machine.write([{ path: `${directory}/${name}`, content: `${content}`, mode: 0o600 }])
      return content.length
    },
    read: async function* (name) {
      for (let index = 0; ; index++) {
        const copy = `dd bs=${partBytes} skip=${index} count=1 iflag=fullblock status=none`
        const script = `{ ${copy} | base64 -w0; } < ${quotePath(name)}`
        const { stdout, stderr } = await machine.sh(script, { timeoutMs: 300_000 })

        const part = Buffer.from(stdout, 'base64')
        const isLast = part.length < partBytes
        if (isLast && stderr.includes('dd:')) throw new Error(stderr.trim())

        yield part
        if (isLast) return
      }
    },
    remove: async (name) => void (await machine.sh(`rm ${quotePath(name)}`)),
  })
}
