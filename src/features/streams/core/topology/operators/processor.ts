/**
 * The Processor API: runs a user-defined processor, which can use state stores, schedule punctuations and forward
 * records to chosen children.
 */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type NodeTime } from '../graph.ts'
import { type Operator, type Punctuation, type TaskTime, type Watermark } from '../operator.ts'
import { noHeaders, type RecordHeader, type StreamRecord } from '../record.ts'
import { type KeyValueStore } from '../stores/key-value-store.ts'
import { type StoreSpec } from '../stores/store.ts'
import { requireSync, toOperatorError, TopologyError } from '../topology-error.ts'

/** A handle to a processor's state store, returned by `builder.store`. */
export type StoreHandle<K, V> = StoreSpec<KeyValueStore<K, V>>

/**
 * A record that a processor forwards. Its timestamp and headers default to those of the current
 * input record. The timestamp must be an integer in milliseconds. Records more than one hour in the
 * future go to the topic of dropped records.
 */
export interface Forwarded<K, V> {
  /** The key of the forwarded record. */
  readonly key: K
  /** The value of the forwarded record. */
  readonly value: V
  /** The timestamp, in ms since the Unix epoch. Default: that of the input record. */
  readonly timestampMs?: number
  /** The headers. Default: those of the input record. */
  readonly headers?: readonly RecordHeader[]
}

/** The context that a processor receives when its task starts. `K` and `V` are its output types. */
export interface ProcessorContext<K, V> {
  /**
   * Forwards a record to all child nodes, or only to the named child. Throws `TopologyError` if it is
   * called later than the record handler or punctuation, as from a promise or a timer.
   */
  readonly forward: (record: Forwarded<K, V>, child?: string) => void
  /** Opens a state store that was connected with `process(…, { stores: [handle] })`. */
  readonly store: <SK, SV>(handle: StoreHandle<SK, SV>) => KeyValueStore<SK, SV>
  /**
   * Schedules a periodic callback (punctuation) on stream time or wall-clock time. Several missed
   * intervals result in one call. Records that the callback forwards have the time of the call and
   * no headers.
   */
  readonly schedule: (
    punctuation: Punctuation,
    call: (nowMs: number) => void,
  ) => {
    /** Cancels the punctuation. */
    readonly cancel: () => void
  }
  /** The current wall-clock time and stream time of the task. */
  readonly time: TaskTime
  /** The partition that this processor instance handles. */
  readonly partition: number
}

/**
 * A processor factory. It is called once per task and returns the function that processes each
 * record.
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
  checkStores(name, stores)
  return (context) => {
    let timestampMs = 0
    let headers = noHeaders
    let isRunning = true
    const forward = (record: Forwarded<K2, V2>, child?: string): void => {
      checkForward(name, record, isRunning)
      const forwardedMs = record.timestampMs ?? timestampMs
      if (forwardedMs !== timestampMs) checkTimestamp(forwardedMs)
      if (forwardedMs < timestampMs) checkDelay(name, forwardedMs, context.watermark)
      const output: StreamRecord<K2, V2> = {
        // The processor may keep using the record after forwarding it.
        key: copyOf(record.key),
        value: copyOf(record.value),
        timestampMs: forwardedMs,
        headers: record.headers === undefined ? headers : copyOf(record.headers),
      }
      // The input record's own timestamp was already accepted by its source, however far ahead it is.
      if (forwardedMs > timestampMs && context.isTooFarAhead(forwardedMs))
        context.drop('their timestamp is too far in the future', output)
      else if (child === undefined) context.forward(output)
      else context.forwardTo(child, output)
    }
    const run: (record: StreamRecord<K, V>) => unknown = processor({
      forward,
      store: (handle) => {
        if (stores.includes(handle)) return context.open(handle)
        throw new TopologyError(
          `${name} uses the store ${handle.name}, which is not connected to it: process(…, { stores: [${handle.name}] })`,
        )
      },
      schedule: (punctuation, call) =>
        context.schedule(punctuation, (nowMs) => {
          const punctuate: (nowMs: number) => unknown = call // it may return a promise despite its type
          timestampMs = nowMs
          headers = noHeaders
          isRunning = true
          try {
            requireSync(punctuate(nowMs))
          } catch (error) {
            throw toOperatorError(name, 'process', error)
          } finally {
            isRunning = false
          }
        }),
      time: context.time,
      partition: context.partition,
    })
    isRunning = false
    checkHandler(name, run)
    return (record) => {
      timestampMs = record.timestampMs
      headers = record.headers
      isRunning = true
      try {
        requireSync(run({ ...record, headers: copyOf(headers) }))
      } finally {
        isRunning = false
      }
    }
  }
}

/** The windows and joins downstream may already have closed, so every such record could be late. */
function checkDelay(name: string, forwardedMs: number, watermark: Watermark | undefined): void {
  if (watermark === undefined) return
  const delayMs = Math.max(watermark.nowMs(), watermark.ofRecordMs()) - forwardedMs
  if (delayMs <= 0) return
  throw new TopologyError(
    `${name} forwarded a record that is ${delayMs} ms behind the watermark, so later windows and joins may have closed. Declare its longest delay, as in process(…, { delayMsMax: ${delayMs} }). With delayMsMax: Infinity, they use stream time`,
  )
}

function checkHandler(name: string, handler: unknown): void {
  if (typeof handler === 'function') return
  throw new TopologyError(
    `${name} did not return a record handler: a processor is (context) => (record) => …`,
  )
}

/** Validates a processor's `delayMsMax`. */
export function processorTime(name: string, delayMs: number | undefined): NodeTime {
  if (delayMs === undefined) return { isDelayUndeclared: true }
  if (delayMs === Infinity || (Number.isSafeInteger(delayMs) && delayMs >= 0)) return { delayMs }
  throw new TopologyError(
    `${name} has delayMsMax ${String(delayMs)}: pass an integer of at least 0, in milliseconds`,
  )
}

function checkStores(name: string, stores: readonly StoreSpec[]): void {
  for (const store of stores as readonly (Partial<StoreSpec> | undefined)[]) {
    if (typeof store?.open === 'function') continue
    throw new TopologyError(
      `${name} was given ${JSON.stringify(store)} as a store: pass the handle that builder.store(…) returned`,
    )
  }
}

function checkForward(name: string, record: unknown, isRunning: boolean): void {
  if (!isRunning)
    throw new TopologyError(
      `${name} called forward after its handler had returned, when the input record may already be committed: to await, use mapValuesAsync or another asynchronous operator`,
    )
  // A bare key or value from untyped JavaScript would become a tombstone.
  if (typeof record !== 'object' || record === null || !('value' in record || 'key' in record))
    throw new TypeError('forward takes { key, value }')
}

function checkTimestamp(ms: number): void {
  if (Number.isSafeInteger(ms) && ms >= 0) return
  const problem = Number.isSafeInteger(ms)
    ? 'but times before 1970 are not supported'
    : 'which is not an integer in milliseconds'
  throw new RangeError(`it forwarded the timestamp ${String(ms)}, ${problem}`)
}
