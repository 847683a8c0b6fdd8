/** Checks the fields of every record, and the options of `send` and `sendMany`. An unknown one is rejected, because it would be lost. */
import { SluiceError } from '../errors.ts'
import { hintFor, rejectUnknown } from '../option-checks.ts'
import { callOptionNames, type IgnoredArguments } from '../ignored-arguments.ts'

const known = [
  'key',
  'value',
  'headers',
  'timestampMs',
  'partition',
  'ttlMs',
  'deliverAtMs',
  'delayMs',
  'deduplicationId',
  'deduplicationWindowMs',
  'ifPending',
  'debounceMsMax',
]

const deduplicationFields = known.slice(known.indexOf('deduplicationId'))

const repeatHint = 'use client.admin.schedules.upsert for a repeating job'

/** Hints for the field names of kafkajs and BullMQ. */
const hints: ReadonlyMap<string, string> = new Map([
  ['timestamp', 'use timestampMs, a number'],
  ['delay', 'use delayMs'],
  ['jobId', 'use deduplicationId and deduplicationWindowMs'],
  ['deduplication', 'use deduplicationId, with deduplicationWindowMs or ifPending'],
  ['repeat', repeatHint],
  ['priority', "use send(withPriority(topic, 'high'), record)"],
  ['ttl', 'use ttlMs'],
  ['expiration', 'use ttlMs'],
  ['topic', 'the topic is the first argument of send'],
])

const optionHints = {
  ...Object.fromEntries(known.map((name) => [name, 'it is a field of the record'])),
  repeat: repeatHint,
}

/** The record field that each name of a delay stands for. */
const delayFields: ReadonlyMap<string, string> = new Map([
  ['delay', 'delayMs'],
  ['delayMs', 'delayMs'],
  ['deliverAt', 'deliverAtMs'],
  ['deliverAtMs', 'deliverAtMs'],
])

interface CheckedRecord {
  readonly headers?: unknown
  readonly delayMs?: unknown
  readonly deliverAtMs?: unknown
  readonly deduplicationId?: unknown
  readonly deduplicationWindowMs?: unknown
  readonly ifPending?: unknown
}

/** Checks the records of one producer. */
export class RecordFieldChecker {
  readonly #ignored: IgnoredArguments

  constructor(ignored: IgnoredArguments) {
    this.#ignored = ignored
  }

  /** Called for each record before it is sent. Allocates nothing for a valid record. */
  observe(record: CheckedRecord, topic: string): void {
    const { headers } = record
    // `false` is accepted as "no headers", because `isTraced && { trace }` evaluates to it.
    if (typeof headers !== 'object' && headers !== undefined && headers !== false)
      throw new SluiceError('INVALID_ARGUMENT', 'the headers of a record must be { name: value }')
    // @warning input: With `delayMs: 0` and no window, a `deduplicationId` is pending for no time, so later duplicates are delivered.
    if (record.deduplicationId !== undefined && isForgottenAtOnce(record))
      this.#ignored.warnAmbiguous(
        'A record with a deduplicationId and a delayMs of 0 is discarded if that ID is pending, but its own later duplicates are delivered. To discard those too, add deduplicationWindowMs.',
      )
    for (const name in record) {
      if (isCommon(name)) continue
      if (!known.includes(name)) rejectUnknownField(record, name, topic)
      else if (record.deduplicationId === undefined) rejectWithoutId(record, name)
    }
  }

  /** Checks the last argument of the method `owner`. */
  checkOptions(owner: string, options: object): void {
    for (const name in options) {
      if (callOptionNames.includes(name)) continue
      const value: unknown = Reflect.get(options, name)
      rejectDelay(`${owner} has no option ${name}`, name, value)
      rejectUnknown(owner, { [name]: value }, callOptionNames, optionHints)
    }
  }
}

function rejectUnknownField(record: CheckedRecord, name: string, topic: string): void {
  const value: unknown = Reflect.get(record, name)
  if (value === undefined || !Object.hasOwn(record, name)) return
  if (name === 'topic' && value === topic) return
  if (record.delayMs === undefined && record.deliverAtMs === undefined)
    rejectDelay(`a record has no field ${name}`, name, value)
  // A consumed record that is forwarded has extra fields, which the application does not expect to have an effect.
  if ('offset' in record && 'timestampMs' in record) return
  const hint = hints.get(name) ?? hintFor(name, known) ?? `valid fields: ${known.join(', ')}`
  throw new SluiceError('INVALID_ARGUMENT', `a record has no field ${name}, ${hint}`)
}

/** Spares most records the search in `known`. */
function isCommon(name: string): boolean {
  return (
    name === 'value' ||
    name === 'key' ||
    name === 'timestampMs' ||
    name === 'headers' ||
    name === 'partition'
  )
}

/** A replacement with a delay of 0 is meant to end the ID: it delivers a debounced record now. */
function isForgottenAtOnce({ delayMs, deduplicationWindowMs, ifPending }: CheckedRecord): boolean {
  return Number(delayMs) <= 0 && deduplicationWindowMs === undefined && ifPending !== 'replace'
}

function rejectWithoutId(record: CheckedRecord, name: string): void {
  if (deduplicationFields.includes(name) && Reflect.get(record, name) !== undefined)
    throw new SluiceError('INVALID_ARGUMENT', `${name} needs a deduplicationId`)
}

function rejectDelay(problem: string, name: string, value: unknown): void {
  const field = delayFields.get(name)
  if (field === undefined || value === undefined || value === null || value === 0) return
  const message = `${problem}, so the record would be delivered immediately: use send(topic, { value, ${field} })`
  throw new SluiceError('INVALID_ARGUMENT', message)
}
