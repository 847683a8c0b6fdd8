/** Estimates for `StateBudget` the heap of the values that clients send, each of which can be as large as a request. */

/** A string, number, list or object, with its slot in its parent. */
const valueBytes = 64
/** `entryBytes.member` covers fields up to this size. */
const ordinaryFieldBytes = 512
/** A topology's estimate is needed for each record of its group. */
const estimates = new WeakMap<object, number>()

/** The fields of unbounded size. They have the same names in a heartbeat and in the state of a member. */
const memberFields = [
  'topicNames',
  'topicPattern',
  'instanceId',
  'rackId',
  'processId',
  'endpoint',
  'clientTags',
  'classic',
] as const

export type MemberFields = Readonly<Partial<Record<(typeof memberFields)[number], unknown>>>

/** The value must be immutable plain data. */
export function heapBytes(value: unknown): number {
  if (value === undefined) return 0
  if (typeof value !== 'object' || value === null) return bytesOf(value)
  const bytes = estimates.get(value) ?? bytesOf(value)
  if (bytes > ordinaryFieldBytes) estimates.set(value, bytes)
  return bytes
}

/** What one field of a member takes beyond `entryBytes.member`. */
export function excessBytes(value: unknown): number {
  return Math.max(0, heapBytes(value) - ordinaryFieldBytes)
}

/** By how much the fields of a member exceed those of `before`, or ordinary ones. */
export function memberExcessBytes(member: MemberFields | undefined, before?: MemberFields): number {
  let bytes = 0
  for (const field of memberFields)
    if (member?.[field] !== undefined)
      bytes += Math.max(0, excessBytes(member[field]) - excessBytes(before?.[field]))
  return bytes
}

function bytesOf(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return valueBytes + value.length
  if (typeof value !== 'object' || value === null) return valueBytes
  return Object.entries(value).reduce(
    (sum, [key, item]) => sum + key.length + bytesOf(item),
    valueBytes,
  )
}
