/**
 * Applies the application's `onError` policy to a failed record: fail, skip or dead-letter. It covers the
 * deserialization, processing and production exception handlers of Kafka Streams.
 */
import { isBytes, isMap, isPromise, isSet } from '../../../../base/builtin-types.ts'
import { utf8 } from '../../../../base/bytes.ts'
import { copyOf } from '../../../../base/deep-copy.ts'
import {
  type DroppedRecord,
  type DropReason,
  lateRowReason,
  outOfOrderReason,
} from '../../core/topology/operator.ts'
import { type BytesRecord, type StreamRecord } from '../../core/topology/record.ts'
import { withoutProgress } from '../../core/topology/time/progress-header.ts'
import { failedInputOf, OperatorError } from '../../core/topology/topology-error.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { type Telemetry } from '../../../../ports/telemetry.ts'
import { deadLetterHeaders } from '../../../../client/handler/dead-letter.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type RecordCollector } from '../producer/record-collector.ts'
import { bytesRecordOf } from './partition-input.ts'
import { type StreamsOptions, type FailedRecord } from '../streams-options.ts'

/** The result of a timer or punctuation was never in a topic. */
const noLocation = { topic: '', partition: -1, offset: -1 }

/** Consults `onError` about a failed record and applies its decision. Throws if the application must stop. */
export function handleFailure(
  { error, record }: { readonly error: unknown; readonly record: FailedRecord | undefined },
  context: {
    readonly applicationId: string
    readonly onError: Required<StreamsOptions>['onError']
    readonly telemetry: Telemetry
    readonly outputs: RecordCollector
    readonly clock: Pick<Clock, 'wallMs'>
  },
): void {
  if (!(error instanceof OperatorError)) throw error
  const { phase, operator, cause } = error
  const { applicationId, onError, telemetry } = context
  // A copy, because the handler may modify the record.
  const original = record && copyOf(bytesRecordOf(record, withoutProgress(record.headers)))
  const readAt = { offset: record?.offset }
  const failure = { phase, operator, error: cause, record }
  const decision = checkedDecision(typeof onError === 'function' ? onError(failure) : onError)
  if (record !== undefined) Object.assign(record, readAt) // the task resumes after this offset
  if (decision === 'fail') throw error
  const label = record && `${record.topic}-${record.partition} at offset ${record.offset}`
  telemetry.log('warn', 'streams-record-failed', { operator, phase, place: label, cause })
  if (decision === 'skip') return
  const input = failedInputOf(error)
  const content = original ?? (input && resultRecordOf(input))
  if (content === undefined) return // a punctuation failed before it had a result
  const origin = { error: cause, operator, group: applicationId }
  addDeadLetter(decision.deadLetter, { content, location: record ?? noLocation, origin }, context)
}

/** The header `dead-letter-reason` of a dropped record. A record without a value or a foreign key has nothing to contribute. */
export const dropCodes: Readonly<Partial<Record<DropReason, string>>> = {
  'they arrived too late': 'late',
  [outOfOrderReason]: 'out-of-order',
  'their table no longer has the row of their time': 'row-replaced',
  'their table has only a newer row': 'newer-row',
  [lateRowReason]: 'late-row',
  'their window is no longer stored': 'expired',
  'they would change a final result that is in use': 'final-result',
  'their timestamp is too far in the future': 'future',
  'they have no key': 'no-key',
}

/** Writes a dropped record to `topic`: the task's `input` that it stems from, or else the operator's record as JSON. */
export function keepDropped(
  topic: string,
  drop: {
    readonly operator: string
    readonly reason: DropReason
    readonly record: DroppedRecord['record']
    readonly input: FailedRecord | undefined
    /** See `TaskReplay.headerOf`. */
    readonly replay: string | undefined
  },
  context: DeadLetterContext & { readonly applicationId: string },
): void {
  const { operator, reason, record, input, replay } = drop
  const code = dropCodes[reason]
  if (code === undefined) return
  const content =
    input === undefined
      ? record && resultRecordOf(record)
      : copyOf(bytesRecordOf(input, withoutProgress(input.headers)))
  if (content === undefined) return
  const time = record?.timestampMs ?? content.timestampMs
  const origin = {
    error: code,
    operator,
    time,
    ...(replay !== undefined && { replay }),
    group: context.applicationId,
  }
  addDeadLetter(topic, { content, location: input ?? noLocation, origin }, context)
}

interface DeadLetterContext {
  readonly outputs: RecordCollector
  readonly clock: Pick<Clock, 'wallMs'>
}

function addDeadLetter(
  topic: string,
  letter: {
    readonly content: BytesRecord
    readonly location: Parameters<typeof deadLetterHeaders>[0]
    readonly origin: Parameters<typeof deadLetterHeaders>[1]
  },
  { outputs, clock }: DeadLetterContext,
): void {
  const { content, location, origin } = letter
  const headers = [...content.headers, ...deadLetterHeaders(location, origin)]
  outputs.addDeadLetter({ record: { ...content, headers, topic }, failedAtMs: clock.wallMs() })
}

/** A record between two operators need not have serdes, so its key and value are written as JSON. */
function resultRecordOf({
  key,
  value,
  timestampMs,
  headers,
}: StreamRecord<unknown, unknown>): BytesRecord {
  return { key: jsonOf(key), value: jsonOf(value), timestampMs, headers }
}

function jsonOf(value: unknown): Uint8Array | undefined {
  if (value === undefined) return undefined
  try {
    return utf8(
      JSON.stringify(value, (_, part: unknown) => {
        if (typeof part === 'bigint') return String(part)
        return isMap(part) || isSet(part) || isBytes(part) ? Array.from<unknown>(part) : part
      }),
    )
  } catch {
    return undefined // the value is circular, and the headers still report the failure
  }
}

/**
 * Validates an `onError` decision and resolves its topic to a name. Untyped JavaScript may pass an invalid value, such
 * as a promise or a misspelled string.
 */
export function checkedDecision(
  decision: unknown,
): 'fail' | 'skip' | { readonly deadLetter: string } {
  if (decision === 'fail' || decision === 'skip') return decision
  const { deadLetter: given } = (decision ?? {}) as {
    readonly deadLetter?: { readonly name?: unknown }
  }
  const deadLetter: unknown = given?.name ?? given
  if (typeof deadLetter === 'string' && deadLetter !== '') return { deadLetter }
  const description = isPromise(decision) ? 'a promise' : JSON.stringify(decision)
  const message = `onError returned ${description}: expected 'fail', 'skip' or { deadLetter: 'topic' }, synchronously`
  throw new SluiceError('INVALID_ARGUMENT', message)
}
