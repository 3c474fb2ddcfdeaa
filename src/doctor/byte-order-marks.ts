// A discovery has the files as they are on the disk. The readers get them without a byte order mark,
// and report it if their program objects.

import type { Discovery } from '../model/discovery.js'

export const byteOrderMark = '\uFEFF'

export const withoutByteOrderMarks = (discovery: Discovery): Discovery => ({
  ...discovery,
  hosts: discovery.hosts.map((host) => ({
    ...host,
    files: host.files.map((file) =>
      file.text.startsWith(byteOrderMark)
        ? { ...file, text: file.text.slice(1), hasByteOrderMark: true }
        : file,
    ),
  })),
})

export const listMarkedPaths = ({ hosts }: Discovery): string[] =>
  hosts
    .flatMap(({ files }) => files)
    .filter(({ text }) => text.startsWith(byteOrderMark))
    .map(({ path }) => path)
