/**
 * Splits PEM text into its blocks, verbatim, and drops the text between them. With a `label` such
 * as `CERTIFICATE`, returns only blocks of that type.
 */
export const splitPemBlocks = (text: string, label?: string): string[] => {
  const blocks = text.match(/-----BEGIN ([^-]+)-----[^-]+-----END \1-----\n?/g) ?? []
  return blocks.filter((block) => !label || block.startsWith(`-----BEGIN ${label}-----`))
}
