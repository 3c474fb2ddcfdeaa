import { type FileHandle, open } from 'node:fs/promises'

/** What a program needs from the system that runs it. */
export interface Linkage {
  /** amd64, arm64, or the number of another type. */
  processor: string
  /** Path of the dynamic loader. Absent in a static program. */
  loader?: string
  libraries: string[]
  /** The lowest minor version of glibc 2 that has all its symbols. 0 = it uses none. */
  glibc: number
}

// The numbers and offsets are those of ELF64 in the System V ABI; see elf(5).
const processors: Readonly<Record<number, string>> = { 62: 'amd64', 183: 'arm64' }
const segmentType = { load: 1, dynamic: 2, interpreter: 3 }
const dynamicTag = { needed: 1, strings: 5, stringsSize: 10 }
const largestTable = 16 << 20

interface Segment {
  type: number
  offset: number
  address: number
  size: number
}

const bytesAt = async (file: FileHandle, position: number, size: number): Promise<Buffer> => {
  const { buffer, bytesRead } = await file.read({
    buffer: Buffer.alloc(Math.min(size, largestTable)),
    position,
  })

  return buffer.subarray(0, bytesRead)
}

const numberAt = (bytes: Buffer, offset: number): number => Number(bytes.readBigUInt64LE(offset))

const textAt = (bytes: Buffer, offset: number): string =>
  bytes.toString('latin1', offset, bytes.indexOf(0, offset))

const rowsOf = (table: Buffer, size: number): Buffer[] =>
  Array.from({ length: Math.floor(table.length / size) }, (_, n) =>
    table.subarray(n * size, (n + 1) * size),
  )

const librariesIn = async (
  file: FileHandle,
  segments: readonly Segment[],
): Promise<Pick<Linkage, 'libraries' | 'glibc'>> => {
  const dynamic = segments.find(({ type }) => type === segmentType.dynamic)
  const rows = dynamic ? rowsOf(await bytesAt(file, dynamic.offset, dynamic.size), 16) : []
  const valuesOf = (tag: number): number[] =>
    rows.filter((row) => numberAt(row, 0) === tag).map((row) => numberAt(row, 8))

  const [[address = -1], [size = 0]] = [
    valuesOf(dynamicTag.strings),
    valuesOf(dynamicTag.stringsSize),
  ]

  const holder = segments.find(
    (segment) =>
      segment.type === segmentType.load &&
      address >= segment.address &&
      address < segment.address + segment.size,
  )
  if (!holder) return { libraries: [], glibc: 0 }

  const strings = await bytesAt(file, holder.offset + address - holder.address, size)
  const versions = [...strings.toString('latin1').matchAll(/GLIBC_2\.(\d+)/g)].map(([, minor]) =>
    Number(minor),
  )

  return {
    libraries: valuesOf(dynamicTag.needed).map((offset) => textAt(strings, offset)),
    glibc: Math.max(0, ...versions),
  }
}

/**
 * Reads the headers of a program, without running it. Undefined if the file is not a 64-bit program
 * for Linux.
 */
export const readLinkage = async (path: string): Promise<Linkage | undefined> => {
  const file = await open(path)
  try {
    const header = await bytesAt(file, 0, 64)
    if (header.length < 64 || header.toString('latin1', 0, 6) !== '\x7fELF\x02\x01') {
      return undefined
    }

    const segments = rowsOf(
      await bytesAt(file, numberAt(header, 32), 56 * header.readUInt16LE(56)),
      56,
    ).map(
      (row): Segment => ({
        type: row.readUInt32LE(0),
        offset: numberAt(row, 8),
        address: numberAt(row, 16),
        size: numberAt(row, 32),
      }),
    )

    const interpreter = segments.find(({ type }) => type === segmentType.interpreter)
    const machine = header.readUInt16LE(18)
    return {
      processor: processors[machine] ?? String(machine),
      ...(interpreter
        ? { loader: textAt(await bytesAt(file, interpreter.offset, interpreter.size), 0) }
        : {}),
      ...(await librariesIn(file, segments)),
    }
  } finally {
    await file.close()
  }
}
