/**
 * The blocks of a PEM text, each as it stands there, without the text between them. With `label`,
 * only blocks such as `CERTIFICATE`.
 */
export const pemBlocks = (text: string, label?: string): string[] =>
  (text.match(/-----BEGIN ([^-]+)-----[^-]+-----END \1-----\n?/g) ?? []).filter(
    (one) => !label || one.startsWith(`-----BEGIN ${label}-----`),
  )
