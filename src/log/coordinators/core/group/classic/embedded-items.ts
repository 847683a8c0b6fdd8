/**
 * Applies the item limit to the subscriptions and assignments inside JoinGroup and SyncGroup. They are opaque bytes to the request's
 * decoder, but the authorizer and the coordinator decode them later.
 */
import { MalformedBytesError } from '../../../../../base/bytes.ts'
import { type Rejection, reject } from '../../../../../protocol/core/api/error-code.ts'
import {
  ItemCounter,
  requestItemCountMax,
  TooManyItemsError,
} from '../../../../../protocol/core/api/request-limits.ts'
import { codecOf } from '../../../../../protocol/kafka/core/codecs.ts'
import { WireReader } from '../../../../../protocol/kafka/core/reader.ts'
import { type Schema } from '../../../../../protocol/kafka/core/schema.ts'

const versionBytes = 2
const versionMax = 3

/** A member sends its subscription once for each assignor that it supports. */
export const embeddedItemCountMax = 4 * requestItemCountMax

/** Returns an error if the encoded structures together contain too many items. */
export function rejectEmbeddedItems(
  schema: Schema,
  encoded: readonly Uint8Array[],
): Rejection | undefined {
  // An item takes at least one byte.
  if (encoded.reduce((sum, { length }) => sum + length, 0) <= embeddedItemCountMax) return undefined
  const items = new ItemCounter(embeddedItemCountMax)
  for (const bytes of encoded) {
    if (bytes.length <= versionBytes) continue
    const from = new WireReader(bytes, 0, items)
    const version = Math.min(Math.max(0, from.int16()), versionMax)
    try {
      codecOf(schema, schema.fields, version).read(from)
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      if (!(cause instanceof TooManyItemsError)) continue // The bytes are not in the consumer protocol.
      const message = `The subscriptions or assignments name more than ${embeddedItemCountMax} topics and partitions: use several groups.`
      return reject('INVALID_REQUEST', message)
    }
  }
  return undefined
}
