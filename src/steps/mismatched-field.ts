/**
 * Checks that a live object contains everything that was declared. Returns the path of the first
 * field of `expected` that differs in `actual`, such as `spec.replicas`, or undefined if all fields
 * match. Additional fields in `actual` are ignored, because API servers add defaults and other
 * clients add fields. An expected null matches anything.
 */
export const findMismatchedField = (
  actual: unknown,
  expected: unknown,
  path = '',
): string | undefined => {
  if (expected === null || expected === undefined) return undefined

  if (typeof expected !== 'object') {
    // API servers omit empty values.
    const isOmitted = actual === undefined && !expected
    return actual === expected || isOmitted ? undefined : path
  }

  if (Array.isArray(expected)) {
    const actualItems = Array.isArray(actual) ? actual : []
    const missingIndex = expected.findIndex((expectedItem) =>
      actualItems.every(
        (actualItem) => findMismatchedField(actualItem, expectedItem) !== undefined,
      ),
    )

    return missingIndex === -1 ? undefined : `${path}[${missingIndex}]`
  }

  const actualFields = (actual ?? {}) as Record<string, unknown>
  for (const [field, value] of Object.entries(expected)) {
    const fieldPath = path ? `${path}.${field}` : field
    const mismatch = findMismatchedField(actualFields[field], value, fieldPath)
    if (mismatch) return mismatch
  }

  return undefined
}
