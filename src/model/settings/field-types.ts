/** Schema builders for the field types of the cluster file. */

import { z } from 'zod'

/**
 * How the loader treats a path. See `localFile`, `secretFile`, `password`, `localFileOrDirectory`
 * and `localPath`, in this order.
 */
export type PathKind = 'text' | 'secret' | 'password' | 'files' | 'unchecked'

/**
 * Values that name a file on the operator's computer. The loader makes their paths absolute and
 * reports those that it cannot read.
 */
export const localPaths = z.registry<{ holds: PathKind }>()

/** Values that are a version with a leading v. The loader adds a missing one. */
export const prefixedVersions = z.registry()

export const text = (description: string, metadata: Record<string, unknown> = {}): z.ZodString =>
  z
    .string()
    .min(1)
    .meta({ description, ...metadata })

export const address = (description: string): z.ZodString => text(description, { format: 'ipv4' })

export const port = (description: string, defaultValue?: number): z.ZodInt =>
  z
    .int()
    .min(1)
    .max(65_535)
    .meta({ description, ...(defaultValue === undefined ? {} : { default: defaultValue }) })

/**
 * The loader reads numbers and booleans as strings, exactly as written, so the JSON schema for
 * editors must accept them too.
 */
export const scalar = z.string().meta({ type: ['string', 'number', 'boolean'] })

export const flags = (component: string): z.ZodRecord<z.ZodString, z.ZodString> =>
  z.record(z.string().regex(/^[a-z][a-z0-9-]*$/, 'a flag without leading dashes'), scalar).meta({
    description: `Flags for ${component}, name: value. They replace those that quorate sets.`,
  })

/** Free-form settings in a component's own format, such as KubeletConfiguration. */
export const upstreamConfig = (description: string): z.ZodRecord<z.ZodString, z.ZodUnknown> =>
  z.record(z.string(), z.unknown()).meta({ description })

/**
 * A text file. Its content becomes part of the cluster (`getLocalFileText`), and so of its records
 * and backups.
 */
export const localFile = (description: string): z.ZodString =>
  text(description).register(localPaths, { holds: 'text' })

/** A file whose content is never recorded. */
export const secretFile = (description: string): z.ZodString =>
  text(description).register(localPaths, { holds: 'secret' })

/** An archive or a directory. Its content is not recorded. */
export const localFileOrDirectory = (description: string): z.ZodString =>
  text(description).register(localPaths, { holds: 'files' })

/** A file with its own validation rule. The loader only makes its path absolute. */
export const localPath = (description: string): z.ZodString =>
  text(description).register(localPaths, { holds: 'unchecked' })

export type SecretSource = { env: string } | { file: string }

const secretSource = (description: string, holds: PathKind): z.ZodType<SecretSource> =>
  z
    .union([
      z.strictObject({ env: text('Name of an environment variable that holds it.') }),
      z.strictObject({
        file: text('File that holds it, relative to this file.').register(localPaths, { holds }),
      }),
    ])
    .meta({ description })

/** Where a secret value comes from. `readSecret` of config/secret.ts returns it. */
export const secret = (description: string): z.ZodType<SecretSource> =>
  secretSource(description, 'secret')

/**
 * A secret that is read only when a change needs it. A missing file is a warning, so that operators
 * without it can run other commands.
 */
export const password = (description: string): z.ZodType<SecretSource> =>
  secretSource(description, 'password')
