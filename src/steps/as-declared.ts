/**
 * Path of the first field of `want` that differs in `have`, such as `spec.replicas`. Undefined if
 * all fields match. Additional fields in `have` are ignored, because API servers add defaults and
 * other clients add fields. null declares nothing.
 */
export const firstMissing = (have: unknown, want: unknown, path = ''): string | undefined => {
  if (want === null || want === undefined) return undefined
  // Servers omit empty values.
  if (typeof want !== 'object') {
    return have === want || (have === undefined && !want) ? undefined : path
  }
  if (Array.isArray(want)) {
    const found = Array.isArray(have) ? have : []
    const missing = want.findIndex((one) =>
      found.every((other) => firstMissing(other, one) !== undefined),
    )

    return missing === -1 ? undefined : `${path}[${missing}]`
  }

  const found = (have ?? {}) as Record<string, unknown>
  for (const [field, value] of Object.entries(want)) {
    const missing = firstMissing(found[field], value, path ? `${path}.${field}` : field)
    if (missing) return missing
  }

  return undefined
}
