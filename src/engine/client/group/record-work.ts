/** Deals with one record at a time for `run`: tries its handler, and says what became of it. */
import { copyOf } from '../../../base/copy-of.ts'
import { Backoff } from '../../runtime/retry.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type Blame, blameFor } from '../blame.ts'
import { type ClientPorts } from '../cluster-view.ts'
import { type ConsumedRecord } from '../consumed-record.ts'
import { deadLetterHeaders, reasonOf } from '../dead-letter.ts'
import { SluiceError, sluiceErrorOf } from '../errors.ts'
import { type LongWaits } from '../long-waits.ts'
import { type ProducerRecord } from '../records.ts'
import { nameOf } from '../topic-handle.ts'
import { type HandledRecord, type RecordHandler, type RunOptions } from './run-options.ts'

/** Pauses between two tries. */
export const defaultBackoff = { initialMs: 200, maxMs: 30_000 }

export interface RecordWorkParts<K, V> {
  readonly ports: ClientPorts
  /** Hears of errors that pass by themselves. */
  readonly waits: LongWaits
  readonly group: string
  readonly handler: RecordHandler<K, V>
  readonly options: RunOptions<K, V>
  /** Writes dead letters. */
  readonly producer: () => LetterWriter
}

/** Writes dead letters. */
export interface LetterWriter {
  readonly send: (topic: string, letter: ProducerRecord<Uint8Array, MaybeBytes>) => Promise<unknown>
}

type MaybeBytes = Uint8Array | undefined

/** The bytes of a record as it was read. */
interface LetterContent extends Pick<HandledRecord<unknown, unknown>, 'headers'> {
  readonly key: MaybeBytes
  readonly value: MaybeBytes
}

/** How a record failed. */
export interface RecordFailure {
  readonly error: unknown
  readonly attemptCount: number
  readonly blame: Blame
  /** A dead letter with all of the record was too large for its topic: it says only where the record is, and why. */
  readonly isLetterShort?: boolean
}

/** Thrown when a short letter may be taken in place of a whole one. */
export class LetterTooLarge extends Error {}

/** When the work on a record ends before the record is dealt with. It is read again then, here or elsewhere. */
export interface WorkSignals {
  /** Aborted when no record is tried again: a handler that is under way may still end. */
  readonly ending: AbortSignal
  /** Aborted when handlers are to stop; they get it as their `signal`. */
  readonly stopping: AbortSignal
}

/** The place in which records are worked on: a partition of a run. */
export interface WorkHost<K, V> {
  readonly signals: WorkSignals
  /** The record as it was read, whatever its handler has done to the bytes that it got. */
  readonly again: (record: ConsumedRecord<K, V>) => ConsumedRecord<K, V>
  /** Begins a handler when it may begin, and waits for it, unless the end comes first. */
  readonly inTurn: <T>(work: () => Promise<T>) => Promise<T | 'ended'>
  /** Hears of each try that failed. */
  readonly failed: (record: ConsumedRecord<K, V>, failure: FailedTry) => void
}

/** A failed try, for people. */
export interface FailedTry {
  readonly attemptCount: number
  readonly reason: string
}

/** The way of a record through its handler. */
export class RecordWork<K, V> {
  readonly #parts: RecordWorkParts<K, V>
  #hasToldOfLetters = false

  constructor(parts: RecordWorkParts<K, V>) {
    this.#parts = parts
  }

  /**
   * True when the record is dealt with; false when the work ended first. Rejects when it finally failed and that
   * ends the run.
   */
  async deal(record: ConsumedRecord<K, V>, host: WorkHost<K, V>): Promise<boolean> {
    const failure = await this.#try(record, host)
    if (failure === undefined) return true
    if (failure === 'ended' || host.signals.stopping.aborted) return false
    const writer = this.#parts.producer()
    try {
      await this.giveUp(host.again(record), failure, writer)
    } catch (cause) {
      if (!(cause instanceof LetterTooLarge)) throw cause
      await this.giveUp(host.again(record), { ...failure, isLetterShort: true }, writer)
    }
    return true
  }

  /** Does what the user wants done with a record that finally failed. Rejects when that ends the run. */
  async giveUp(
    record: ConsumedRecord<K, V>,
    failure: RecordFailure,
    writer: LetterWriter,
  ): Promise<void> {
    const { options } = this.#parts
    // The serdes and `onFailure` may change the bytes that they get.
    const content = copyOf({ ...record.raw(), headers: record.headers })
    const decoded = decode(record)
    const shown = 'error' in decoded ? fieldsWithoutContent(record) : decoded
    // A missing topic or right fails the next record too, so `run` stops there, unless `onFailure` gives the record up.
    const isToBlame = failure.blame === 'record'
    const usual = options.deadLetter !== undefined && isToBlame ? 'dead-letter' : 'stop'
    const action: unknown = options.onFailure?.(failure.error, shown) ?? usual
    if (action === 'stop') throw finalError(record, failure)
    if (action === 'dead-letter') await this.#bury(record, content, failure, writer)
    else if (action !== 'skip') throw unknownAction(action)
  }

  /** Says that a handler met an error which passes by itself, if it has lasted for a while. */
  waits(record: ConsumedRecord<K, V>, error: unknown, sinceMs: number): void {
    const what = `the handler of ${record.topic}-${record.partition}`
    this.#parts.waits.failed({ what, why: sluiceErrorOf(error, what), sinceMs })
  }

  async #try(
    record: ConsumedRecord<K, V>,
    { signals: { ending, stopping }, again, inTurn, failed }: WorkHost<K, V>,
  ): Promise<RecordFailure | 'ended' | undefined> {
    const { ports, handler, options } = this.#parts
    const { attempts = 1, backoff = defaultBackoff, when = () => true } = options.retry ?? {}
    let pauses: Backoff | undefined
    let sinceMs = 0
    let given = record
    for (let attempt = 1; ; given = again(record)) {
      const decoded = decode(given)
      if ('error' in decoded) return { ...decoded, attemptCount: 0, blame: 'record' }
      const attemptCount = attempt
      const failure = await inTurn(async (): Promise<RecordFailure | undefined> => {
        try {
          await handler(decoded, { signal: stopping, attempt: attemptCount })
          return undefined
        } catch (error) {
          return { error, attemptCount, blame: blameFor(error) }
        }
      })
      if (failure === undefined || failure === 'ended') return failure
      const { error, blame } = failure
      failed(record, { attemptCount, reason: reasonOf(error) })
      if (blame === 'program' || !when(error)) return failure
      if (blame === 'record' && ++attempt > attempts) return failure
      if (pauses === undefined) sinceMs = ports.clock.nowMs()
      pauses ??= new Backoff(backoff, ports.entropy)
      if (blame === 'cluster') this.waits(record, error, sinceMs)
      await sleep(ports.clock, pauses.nextMs(), ending)
      if (ending.aborted) return 'ended'
    }
  }

  /**
   * Writes the bytes of the record as they are, and beside its headers what happened. Throws `LetterTooLarge` when a
   * shorter letter may be taken.
   */
  async #bury(
    record: ConsumedRecord<K, V>,
    { key, value, headers }: LetterContent,
    failure: RecordFailure,
    writer: LetterWriter,
  ): Promise<void> {
    const { options, group } = this.#parts
    const { error, attemptCount, isLetterShort = false } = failure
    if (options.deadLetter === undefined) {
      const message = 'onFailure returned dead-letter, but the deadLetter option is not set'
      throw new SluiceError('INVALID_ARGUMENT', message, { cause: error })
    }
    const to = nameOf(options.deadLetter)
    const { topic, partition, offset } = record
    const place = { topic, partition, offset, headers: isLetterShort ? [] : headers }
    const why = { error, attempts: attemptCount, group }
    const letter = isLetterShort
      ? {
          value: undefined,
          headers: deadLetterHeaders(place, { ...why, lacks: 'key, value, headers' }),
        }
      : { key, value, headers: deadLetterHeaders(place, why) }
    try {
      await writer.send(to, letter)
    } catch (cause) {
      const refusal = sluiceErrorOf(cause, 'writing a dead-letter record')
      const { code, isRetriable, outcome, message } = refusal
      if (code === 'MESSAGE_TOO_LARGE' && !isLetterShort) throw new LetterTooLarge(message)
      const text = `${positionText(record)} cannot be written to dead-letter topic ${to}: ${message}. Its handler had failed: ${reasonOf(error)}`
      throw new SluiceError(code, text, { isRetriable, outcome, cause })
    }
    this.#tellOfLetters(record, to, error)
  }

  /** The first letter of a run is worth a line: a program that writes nothing but letters does not look ill. */
  #tellOfLetters(record: ConsumedRecord<K, V>, to: string, error: unknown): void {
    if (this.#hasToldOfLetters) return
    this.#hasToldOfLetters = true
    const { ports, group } = this.#parts
    const reason = `Group ${group} sent ${positionText(record)} to dead-letter topic ${to}: ${reasonOf(error)}. Further dead-letter records are not logged.`
    ports.telemetry.log('warn', 'first-dead-letter', { group, reason })
  }
}

function positionText<K, V>({ topic, partition, offset }: ConsumedRecord<K, V>): string {
  return `${topic}-${partition} at offset ${offset}`
}

function fieldsWithoutContent<K, V>(record: ConsumedRecord<K, V>): Partial<HandledRecord<K, V>> {
  const { topic, partition, offset, timestampMs, headers } = record
  return { topic, partition, offset, timestampMs, headers }
}

/** The record with key and value decoded, or why that cannot be done. */
export function decode<K, V>(
  record: ConsumedRecord<K, V>,
): HandledRecord<K, V> | { readonly error: SluiceError } {
  const { topic, partition, offset, timestampMs, headers } = record
  try {
    const { key, value } = record
    return { topic, partition, offset, timestampMs, key, value, headers }
  } catch (error) {
    if (error instanceof SluiceError) return { error }
    throw error
  }
}

function finalError<K, V>(record: ConsumedRecord<K, V>, failure: RecordFailure): SluiceError {
  const { error, attemptCount } = failure
  if (attemptCount === 0 && error instanceof SluiceError) return error
  const times = attemptCount === 1 ? 'once' : `${attemptCount} times`
  const message = `the handler failed for ${positionText(record)}, tried ${times}: ${reasonOf(error)}`
  return new SluiceError('HANDLER_FAILED', message, { cause: error })
}

/** Programs without types may answer anything, such as a promise: then nothing says that the record may be skipped. */
function unknownAction(action: unknown): SluiceError {
  const message = `onFailure returned ${String(action)}, it must return 'dead-letter', 'skip' or 'stop' synchronously`
  return new SluiceError('INVALID_ARGUMENT', message)
}
