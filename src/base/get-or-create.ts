/** Like Map.prototype.getOrInsertComputed, which is not available in Node.js 20. */
export const getOrCreate = <Key, Value>(
  map: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  key: Key,
  create: () => NoInfer<Value>,
): Value => {
  const existing = map.get(key)
  if (existing !== undefined) return existing

  const created = create()
  map.set(key, created)
  return created
}
