/**
 * The building blocks of an operation's `limit`, for entries that cost far more to process than to decode: each either
 * becomes a metadata record or describes an entity. Without these limits, a small request that repeats one large topic
 * or group would produce a huge response.
 */
import { type Rejection, reject } from './error-code.ts'

/**
 * Maximum entries in an administrative request. Kafka's controller has the same limit on the records of one operation.
 */
export const adminEntryCountMax = 10_000

/** Maximum group IDs or transactional IDs in a request. */
export const idCountMax = 50_000

/** Maximum duplicate entries in a request. */
export const repeatedEntryCountMax = 100

/**
 * Maximum protocols that a classic group member may offer. The coordinator compares each with those of the other
 * members.
 */
export const protocolCountMax = 100

/** Returns an error if a describe request has too many IDs or too many duplicates. */
export function rejectIds(ids: readonly string[]): Rejection | undefined {
  return rejectCount(ids.length, 'IDs', idCountMax) ?? rejectRepeats(ids, String)
}

export function rejectRepeats<T>(
  entries: readonly T[],
  keyOf: (entry: T) => string,
): Rejection | undefined {
  if (entries.length <= repeatedEntryCountMax) return undefined
  const count = entries.length - new Set(entries.map(keyOf)).size
  if (count <= repeatedEntryCountMax) return undefined
  const message = `The request has ${count} repeated entries, and the limit is ${repeatedEntryCountMax}: name each one once.`
  return reject('INVALID_REQUEST', message)
}

export function rejectCount(
  count: number,
  what: string,
  countMax = adminEntryCountMax,
): Rejection | undefined {
  if (count <= countMax) return undefined
  const message = `The request has ${count} ${what}, and the limit is ${countMax}: split it into smaller requests.`
  return reject('INVALID_REQUEST', message)
}

export function partitionKeyOf(entry: {
  readonly topicId: string
  readonly partition: number
}): string {
  return `${entry.topicId}${entry.partition}`
}
