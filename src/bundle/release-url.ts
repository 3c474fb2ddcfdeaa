/** Fills a binary's name into a pinned path. */
export const fillBinaryName = (template: string, binary: string): string =>
  template.replaceAll('{program}', binary)

/**
 * QUORATE_RELEASES_URL replaces the scheme: a mirror serves https://HOST/PATH as MIRROR/HOST/PATH.
 */
export const toMirrorUrl = (
  url: string,
  mirror: string | undefined = process.env.QUORATE_RELEASES_URL,
): string => (mirror ? `${mirror.replace(/\/+$/, '')}/${url.replace(/^https:\/\//, '')}` : url)
