/**
 * Runs processors: code of the user's own that may have stores, set timers, and choose the children that get
 * a record.
 */
import { copyOf } from '../../../base/copy-of.ts'
import { type Operator, type Punctuation, type TaskTime } from '../operator.ts'
import { noHeaders, type RecordHeader, type StreamRecord } from '../record.ts'
import { type KeyValueStore } from '../stores/key-value-store.ts'
import { type StoreSpec } from '../stores/store.ts'
import { atOnce, blame, TopologyError } from '../topology-error.ts'

/** A store for processors, made by `builder.store`. */
export type StoreHandle<K, V> = StoreSpec<KeyValueStore<K, V>>

/**
 * A record that a processor sends. Its time and headers are those of the record that is being processed,
 * unless it has its own. Its own time is in whole milliseconds; a record more than an hour ahead is left out.
 */
export interface Forwarded<K, V> {
  readonly key: K
  readonly value: V
  readonly timestampMs?: number
  readonly headers?: readonly RecordHeader[]
}

/** The functions that a processor gets when its task starts. K and V are the types of the records that it sends. */
export interface ProcessorContext<K, V> {
  /** Sends a record to all children, or to the one of that name. */
  readonly forward: (record: Forwarded<K, V>, child?: string) => void
  /** Opens a store with which the processor was declared: `process(…, { stores: [handle] })`. */
  readonly store: <SK, SV>(handle: StoreHandle<SK, SV>) => KeyValueStore<SK, SV>
  /**
   * Calls back regularly on one of the two clocks. When several calls were missed, one is made. Records that
   * the call forwards have the time of the call and no headers.
   */
  readonly schedule: (
    punctuation: Punctuation,
    call: (nowMs: number) => void,
  ) => { readonly cancel: () => void }
  readonly time: TaskTime
  /** The partition that this copy of the processor works on. */
  readonly partition: number
}

/**
 * Called once for each task; returns the function that processes the records.
 *
 * @example
 * const seen = builder.store('seen', { key: serde.string, value: serde.int64 })
 * orders.process<string, Order>((context) => {
 *   const known = context.store(seen)
 *   return (record) => {
 *     if (known.get(record.value.id) === undefined) context.forward(record)
 *     known.put(record.value.id, record.timestampMs)
 *   }
 * }, { stores: [seen] })
 */
export type Processor<K, V, K2, V2> = (
  context: ProcessorContext<K2, V2>,
) => (record: StreamRecord<K, V>) => void

export function process<K, V, K2, V2>(
  name: string,
  processor: Processor<K, V, K2, V2>,
  stores: readonly StoreSpec[],
): Operator<K, V, K2, V2> {
  for (const store of stores as readonly (Partial<StoreSpec> | undefined)[]) {
    if (typeof store?.open === 'function') continue
    throw new TopologyError(
      `${name} was given ${JSON.stringify(store)} for a store: give what builder.store(…) returned`,
    )
  }
  return (context) => {
    let timestampMs = 0
    let headers = noHeaders
    const forward = (record: Forwarded<K2, V2>, child?: string): void => {
      const given: unknown = record // a mere key or value from plain JavaScript would go on as a deletion
      if (typeof given !== 'object' || given === null || !('value' in given || 'key' in given))
        throw new TypeError('forward takes { key, value }')
      const ownMs = record.timestampMs ?? timestampMs
      if (ownMs !== timestampMs && !(Number.isSafeInteger(ownMs) && ownMs >= 0))
        throw new RangeError(`it forwarded the time ${String(ownMs)}, not whole milliseconds`)
      // The time of the record that is being processed has passed its source, however far ahead it lies.
      if (ownMs > timestampMs && context.isTooFarAhead(ownMs)) {
        context.drop('their time lies too far ahead')
        return
      }
      const full: StreamRecord<K2, V2> = {
        // The processor may go on with the record after it was sent.
        key: copyOf(record.key),
        value: copyOf(record.value),
        timestampMs: ownMs,
        headers: record.headers === undefined ? headers : copyOf(record.headers),
      }
      if (child === undefined) context.forward(full)
      else context.forwardTo(child, full)
    }
    const run: (record: StreamRecord<K, V>) => unknown = processor({
      forward,
      store: (handle) => {
        if (stores.includes(handle)) return context.open(handle)
        throw new TopologyError(
          `${name} uses the store ${handle.name} and was not declared with it: process(…, { stores: [${handle.name}] })`,
        )
      },
      schedule: (punctuation, call) =>
        context.schedule(punctuation, (nowMs) => {
          const punctuate: (nowMs: number) => unknown = call // it may return a promise all the same
          timestampMs = nowMs
          headers = noHeaders
          try {
            atOnce(punctuate(nowMs))
          } catch (error) {
            throw blame(name, 'process', error)
          }
        }),
      time: context.time,
      partition: context.partition,
    })
    if (typeof run !== 'function') {
      throw new TopologyError(
        `${name} gave no function for its records: a processor is (context) => (record) => …`,
      )
    }
    return (record) => {
      timestampMs = record.timestampMs
      headers = record.headers
      atOnce(run({ ...record, headers: copyOf(headers) }))
    }
  }
}
