import { sha256 } from '../base/sha256.js'

/** Short enough to read, long enough to be unique. */
export const computeShortDigest = (value: unknown): string =>
  sha256(JSON.stringify(value)).slice(0, 32)

/**
 * Annotation for the template of pods that read `files` only at start. If the files change, the
 * pods are replaced one after another.
 */
export const filesAnnotation = (files: unknown): Record<string, string> => ({
  'quorate.dev/files': computeShortDigest(files),
})

/** Annotation for the template of pods that may read the CA of the API only at start. */
export const caAnnotation = (certificates: unknown): Record<string, string> => ({
  'quorate.dev/authority': computeShortDigest(certificates),
})

/**
 * Annotation with the version of a component. Updates compare it, because earlier versions of
 * quorate gave these images the tags of other versions.
 */
export const versionAnnotation = (version: string): Record<string, string> => ({
  'quorate.dev/version': version,
})
