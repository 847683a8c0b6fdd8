/** Reads one header of a consumed record as a string. */
import { type RecordHeader } from '../protocol/core/record/batch-writer.ts'

// Any producer can write a header, so invalid UTF-8 must not fail the record.
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })

/**
 * Returns the value of a record's header as a string, or undefined if the header is missing or null. If the name
 * repeats, the last header applies, as in Kafka's `Headers.lastHeader`. Invalid UTF-8 is replaced with U+FFFD.
 *
 * @example
 * await consumer.run(orders, async (record) => bill(record.value, headerText(record, 'tenant')))
 */
export function headerText(
  record: { readonly headers: readonly RecordHeader[] },
  name: string,
): string | undefined {
  const value = record.headers.findLast((header) => header.name === name)?.value
  return value && decoder.decode(value)
}
