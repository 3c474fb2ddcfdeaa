// A minimal ELF reader: finds a binary's architecture and the shared libraries that it needs.

import { type FileHandle, open } from 'node:fs/promises'

/** What a binary needs from the system that runs it. */
export interface Linkage {
  /** amd64, arm64, or the ELF machine number of another architecture. */
  processor: string
  /** Path of the dynamic loader. Absent in a static binary. */
  loader?: string
  libraries: string[]
  /** The lowest minor version of glibc 2 that has all its symbols. 0 = it uses none. */
  glibc: number
}

// The numbers and offsets are those of ELF64 in the System V ABI; see elf(5).
const architectures: Readonly<Record<number, string>> = { 62: 'amd64', 183: 'arm64' }
const segmentType = { load: 1, dynamic: 2, interpreter: 3 }
const dynamicTag = { needed: 1, strings: 5, stringsSize: 10 }
const segmentHeaderBytes = 56
const maxTableBytes = 16 << 20

interface Segment {
  type: number
  offset: number
  address: number
  size: number
}

const readBytes = async (file: FileHandle, position: number, size: number): Promise<Buffer> => {
  const { buffer, bytesRead } = await file.read({
    buffer: Buffer.alloc(Math.min(size, maxTableBytes)),
    position,
  })

  return buffer.subarray(0, bytesRead)
}

const readUInt64 = (bytes: Buffer, offset: number): number => Number(bytes.readBigUInt64LE(offset))

const readCString = (bytes: Buffer, offset: number): string =>
  bytes.toString('latin1', offset, bytes.indexOf(0, offset))

const splitRows = (table: Buffer, size: number): Buffer[] =>
  Array.from({ length: Math.floor(table.length / size) }, (_, i) =>
    table.subarray(i * size, (i + 1) * size),
  )

const readLibraries = async (
  file: FileHandle,
  segments: readonly Segment[],
): Promise<Pick<Linkage, 'libraries' | 'glibc'>> => {
  const dynamic = segments.find(({ type }) => type === segmentType.dynamic)
  const rows = dynamic ? splitRows(await readBytes(file, dynamic.offset, dynamic.size), 16) : []
  const getTagValues = (tag: number): number[] =>
    rows.filter((row) => readUInt64(row, 0) === tag).map((row) => readUInt64(row, 8))

  const [address = -1] = getTagValues(dynamicTag.strings)
  const [size = 0] = getTagValues(dynamicTag.stringsSize)

  const stringsSegment = segments.find(
    (segment) =>
      segment.type === segmentType.load &&
      address >= segment.address &&
      address < segment.address + segment.size,
  )
  if (!stringsSegment) return { libraries: [], glibc: 0 }

  const strings = await readBytes(
    file,
    stringsSegment.offset + address - stringsSegment.address,
    size,
  )
  const versions = [...strings.toString('latin1').matchAll(/GLIBC_2\.(\d+)/g)].map(([, minor]) =>
    Number(minor),
  )

  return {
    libraries: getTagValues(dynamicTag.needed).map((offset) => readCString(strings, offset)),
    glibc: Math.max(0, ...versions),
  }
}

/**
 * Reads a binary's ELF headers without running it. Returns undefined if the file is not a 64-bit
 * Linux binary.
 */
export const readLinkage = async (path: string): Promise<Linkage | undefined> => {
  const file = await open(path)
  try {
    const header = await readBytes(file, 0, 64)
    if (header.length < 64 || header.toString('latin1', 0, 6) !== '\x7fELF\x02\x01') {
      return undefined
    }

    const tableOffset = readUInt64(header, 32)
    const segmentCount = header.readUInt16LE(56)
    const table = await readBytes(file, tableOffset, segmentHeaderBytes * segmentCount)
    const segments = splitRows(table, segmentHeaderBytes).map(
      (row): Segment => ({
        type: row.readUInt32LE(0),
        offset: readUInt64(row, 8),
        address: readUInt64(row, 16),
        size: readUInt64(row, 32),
      }),
    )

    const interpreter = segments.find(({ type }) => type === segmentType.interpreter)
    const machine = header.readUInt16LE(18)
    return {
      processor: architectures[machine] ?? String(machine),
      ...(interpreter
        ? { loader: readCString(await readBytes(file, interpreter.offset, interpreter.size), 0) }
        : {}),
      ...(await readLibraries(file, segments)),
    }
  } finally {
    await file.close()
  }
}
