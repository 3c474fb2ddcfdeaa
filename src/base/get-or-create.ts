/** Like Map.prototype.getOrInsertComputed, which is not available in Node.js 20. */
export const getOrCreate = <Key, Value>(
  map: Map<Key, Value>,
  key: Key,
  create: () => NoInfer<Value>,
): Value => {
  const existing = map.get(key)
  if (existing !== undefined) return existing

  const created = create()
  map.set(key, created)
  return created
}
