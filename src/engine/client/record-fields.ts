/**
 * Warns of the fields of a record that a producer ignores. To list the fields of each record would cost an array a
 * record, so only a producer's first record is looked at as a whole; of the others, `timestamp` and `headers`.
 */
import { hintFor } from './option-names.ts'
import { type PassedOver } from './passed-over.ts'

const known = ['key', 'value', 'headers', 'timestampMs', 'partition', 'deliverAtMs', 'delayMs']

/** Names that kafkajs and BullMQ have for these fields. */
const hints: ReadonlyMap<string, string> = new Map([
  ['timestamp', 'use timestampMs, a number'],
  ['delay', 'use delayMs'],
  ['topic', 'the topic is the first argument of send'],
])

/** Looks at the fields of one producer's records. */
export class RecordFields {
  readonly #passedOver: PassedOver
  #isFirst = true
  #sawTimestamp = false

  constructor(passedOver: PassedOver) {
    this.#passedOver = passedOver
  }

  /** A record that is about to be sent. */
  saw(record: { readonly headers?: unknown; readonly timestamp?: unknown }): void {
    const { headers, timestamp } = record
    // `isTraced && { trace }` gives false, which means what it does.
    if (typeof headers !== 'object' && headers !== undefined && headers !== false)
      this.#passedOver.tell('headers of a record are ignored: they must be { name: value }')
    if (!this.#isFirst && (timestamp === undefined || this.#sawTimestamp)) return
    this.#isFirst = false
    this.#sawTimestamp = timestamp !== undefined
    // A record that was read and is sent on has more fields, of which nobody expects an effect.
    const isSentOn = 'offset' in record && 'timestampMs' in record
    if (isSentOn) return
    for (const [name, value] of Object.entries(record)) {
      if (value === undefined || known.includes(name)) continue
      const hint = hints.get(name) ?? hintFor(name, known) ?? `valid fields: ${known.join(', ')}`
      this.#passedOver.tell(`The field ${name} of a record is ignored, ${hint}`)
    }
  }
}
