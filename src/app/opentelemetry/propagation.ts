/** Reads and writes a trace context in record headers, with the application's global propagator. */
import { type Context, propagation, ROOT_CONTEXT, type TextMapGetter } from '@opentelemetry/api'
import { type RecordHeader } from '../../core/record/batch-writer.ts'

// Any producer can write a header, and `TextDecoder` tolerates invalid UTF-8.
const decoder = new TextDecoder()
const encoder = new TextEncoder()

/** If a name repeats, the last header applies, as in Kafka's `Headers.lastHeader`. */
const getter: TextMapGetter<readonly RecordHeader[]> = {
  keys: (headers) => headers.map(({ name }) => name),
  get: (headers, key) => {
    const value = headers.findLast(({ name }) => name === key)?.value
    return value && decoder.decode(value)
  },
}

/**
 * Returns the context that a consumed record carries, with its baggage, or the root context if it carries none. Use it
 * as the parent of your own spans in a `for await` loop. The handlers of `run` already run in this context.
 *
 * @example
 * for await (const record of consumer.subscribe(orders)) await context.with(contextOf(record), () => bill(record))
 */
export function contextOf(record: { readonly headers: readonly RecordHeader[] }): Context {
  return propagation.extract(ROOT_CONTEXT, record.headers, getter)
}

export function headersOf(context: Context): readonly RecordHeader[] {
  const carrier: Record<string, string> = {}
  propagation.inject(context, carrier)
  return Object.entries(carrier).map(([name, value]) => ({ name, value: encoder.encode(value) }))
}
