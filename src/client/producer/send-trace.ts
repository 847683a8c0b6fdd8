/**
 * Traces the calls of `send` and `sendMany`, and adds the trace context to their records. Nothing is allocated while the
 * process is not instrumented.
 */
import { type RecordInput } from '../core/partition-queue.ts'
import {
  endWith,
  type Operation,
  type OperationTarget,
  type Span,
  type Tracer,
} from '../../ports/tracer.ts'
import { type RecordHeader } from '../../protocol/core/record/batch-writer.ts'
import { type ClientPorts } from '../cluster/cluster-view.ts'
import { type ScheduledResult, type SendResult } from '../records.ts'
import { type BytesTopic, topic } from '../topic-handle.ts'
import { withHeaders } from './encode-record.ts'
import { type SendManyHost } from './send-many.ts'

/** Untyped callers may pass anything as a topic. The producer rejects it after the trace has begun. */
type GivenTopic = { readonly name: string; readonly isUntraced?: true } | string | null | undefined

/**
 * Returns a handle whose records get no spans and no headers. Streams writes with it: its output already carries the
 * context of its input, and its records were measured against their topic's size limit.
 */
export function untracedTopic(name: string): BytesTopic & { readonly isUntraced: true } {
  return { ...topic(name), isUntraced: true }
}

/** The trace of one `send`. */
export interface SendTrace {
  /** Starts the span, whose parent depends on the record's headers. Returns the record to send. */
  readonly start: (input: RecordInput) => RecordInput
  /** Completes the span with the result of the call. */
  readonly follow: (sent: Promise<SendResult>) => Promise<SendResult>
}

export function sendTraceOf(ports: ClientPorts, to: GivenTopic): SendTrace | undefined {
  const tracer = tracerFor(ports, to)
  return tracer && traceSend(tracer, nameIn(to))
}

function traceSend(tracer: Tracer, name: string | undefined): SendTrace {
  let span: Span | undefined
  return {
    start: (input) => {
      span = tracer.start({ name: 'send', topic: name, ...factsOf(input) })
      return withHeaders(input, span.headers(), name ?? '')
    },
    follow: async (sent) => {
      // An invalid record is rejected before `start`.
      span ??= tracer.start({ name: 'send', topic: name, headers: [] })
      return endWith(span, sent, targetOf)
    },
  }
}

/** The trace of one `sendMany`. */
interface SendManyTrace {
  /** Gives each record that carries no trace context a `create` span. */
  readonly host: SendManyHost
  readonly follow: (accepted: Promise<void>) => Promise<void>
}

export function sendManyTraceOf(
  ports: ClientPorts,
  to: GivenTopic,
  host: SendManyHost,
): SendManyTrace | undefined {
  const span = tracerFor(ports, to)?.start({ name: 'send', topic: nameIn(to) })
  if (span === undefined) return undefined
  let recordCount = 0
  const encode: SendManyHost['encode'] = (handle, record, wallMs) => {
    const input = host.encode(handle, record, wallMs)
    recordCount += 1
    const added = createdHeaders(span, { topic: handle.name, ...factsOf(input) })
    return added.length === 0 ? input : withHeaders(input, added, handle.name)
  }
  return {
    host: { ...host, encode },
    follow: async (accepted) => endWith(span, accepted, () => ({ recordCount })),
  }
}

/** Adds a record to the span of a batch. Returns the headers of its `create` span, or none if it carries a context. */
export function createdHeaders(
  span: Span,
  record: Omit<Operation, 'name'>,
): readonly RecordHeader[] {
  if (span.link(record.headers ?? [])) return []
  const created = span.create(record)
  const added = created.headers()
  created.end()
  span.link(added)
  return added
}

function tracerFor({ diagnostics }: ClientPorts, to: GivenTopic): Tracer | undefined {
  const tracer = diagnostics?.tracer()
  if (tracer === undefined) return undefined
  return typeof to === 'object' && to?.isUntraced === true ? undefined : tracer
}

function nameIn(to: GivenTopic): string | undefined {
  return typeof to === 'string' ? to : to?.name
}

function factsOf({
  key,
  value,
  headers,
}: RecordInput): Pick<RecordInput, 'headers'> & { readonly isTombstone: boolean } {
  return { headers, isTombstone: key !== undefined && value === undefined }
}

/** A scheduled record has no offset in its topic yet, and `acks: 0` reports none. */
function targetOf(result?: SendResult | ScheduledResult): OperationTarget {
  if (result === undefined) return {}
  if ('scheduleId' in result) return { id: result.scheduleId }
  return { partition: result.partition, offset: result.offset < 0 ? undefined : result.offset }
}
