/** Reads and writes a trace context in record headers, with the application's global propagator. */
import { type Context, propagation, ROOT_CONTEXT, type TextMapGetter } from '@opentelemetry/api'
import { type RecordHeader } from '../../protocol/core/record/batch-writer.ts'
import { headerText } from '../../client/header-text.ts'

const encoder = new TextEncoder()

const getter: TextMapGetter<readonly RecordHeader[]> = {
  keys: (headers) => headers.map(({ name }) => name),
  get: (headers, key) => headerText({ headers }, key),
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
