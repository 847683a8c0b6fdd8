/**
 * Warns about record fields that the producer ignores. Listing the fields costs an array per record, so only a
 * producer's first record is checked in full. For later records, only `timestamp` and `headers` are checked.
 */
import { hintFor } from '../option-checks.ts'
import { type IgnoredArguments } from '../ignored-arguments.ts'

const known = ['key', 'value', 'headers', 'timestampMs', 'partition', 'deliverAtMs', 'delayMs']

/** Hints for the field names of kafkajs and BullMQ. */
const hints: ReadonlyMap<string, string> = new Map([
  ['timestamp', 'use timestampMs, a number'],
  ['delay', 'use delayMs'],
  ['topic', 'the topic is the first argument of send'],
])

/** Checks the records of one producer. */
export class RecordFieldChecker {
  readonly #ignored: IgnoredArguments
  #isFirst = true
  #sawTimestamp = false

  constructor(ignored: IgnoredArguments) {
    this.#ignored = ignored
  }

  /** Called for each record before it is sent. */
  observe(record: { readonly headers?: unknown; readonly timestamp?: unknown }): void {
    const { headers, timestamp } = record
    // `false` is accepted as "no headers", because `isTraced && { trace }` evaluates to it.
    if (typeof headers !== 'object' && headers !== undefined && headers !== false)
      this.#ignored.tell('headers of a record are ignored: they must be { name: value }')
    if (!this.#isFirst && (timestamp === undefined || this.#sawTimestamp)) return
    this.#isFirst = false
    this.#sawTimestamp = timestamp !== undefined
    // A consumed record that is forwarded has extra fields, which the application does not expect to have an effect.
    const isForwarded = 'offset' in record && 'timestampMs' in record
    if (isForwarded) return
    for (const [name, value] of Object.entries(record)) {
      if (value === undefined || known.includes(name)) continue
      const hint = hints.get(name) ?? hintFor(name, known) ?? `valid fields: ${known.join(', ')}`
      this.#ignored.tell(`The field ${name} of a record is ignored, ${hint}`)
    }
  }
}
