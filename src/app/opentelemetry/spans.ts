/**
 * Implements the `Tracer` port with OpenTelemetry: the name, kind, parent, links and attributes of each operation, by the
 * semantic conventions for messaging and for Kafka.
 */
import {
  type Attributes,
  context,
  type Context,
  isSpanContextValid,
  ROOT_CONTEXT,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace,
  type Tracer,
} from '@opentelemetry/api'
import { isError } from '../../base/builtin-types.ts'
import { reasonOf } from '../../client/handler/dead-letter.ts'
import { type Operation, type OperationTarget, type Span } from '../../ports/tracer.ts'
import { contextOf, headersOf } from './propagation.ts'

/** The position of a span in its trace. */
interface Placement {
  readonly kind: SpanKind
  readonly parent: Context
  readonly link?: SpanContext | undefined
}

/** `active` is the context of the application's call. */
export function startSpan(
  tracer: Tracer,
  clientId: string,
  operation: Operation,
  active: Context = context.active(),
): Span {
  const { name, topic } = operation
  const { kind, parent, link } = placementOf(operation, active)
  const attributes = attributesOf(operation, clientId)
  const options = { kind, attributes, links: link === undefined ? [] : [{ context: link }] }
  const span = tracer.startSpan(topic === undefined ? name : `${name} ${topic}`, options, parent)
  const own = trace.setSpan(parent, span)
  let endTime: number | undefined
  const end = (result: OperationTarget = {}): void => {
    span.setAttributes(targetAttributes(result))
    span.end(endTime)
  }
  return {
    headers: () => (kind === SpanKind.CLIENT ? [] : headersOf(own)),
    link: (headers) => {
      const carried = spanIn(contextOf({ headers }))
      if (carried !== undefined) span.addLink({ context: carried })
      return carried !== undefined
    },
    create: (record) => startSpan(tracer, clientId, { ...record, name: 'create' }, active),
    run: (work) => context.with(own, work),
    stopClock: () => {
      endTime = performance.now()
    },
    end,
    fail: (error, result) => {
      const message = reasonOf(error)
      span.recordException(isError(error) ? error : message)
      span.setAttribute('error.type', errorTypeOf(error))
      span.setStatus({ code: SpanStatusCode.ERROR, message })
      end(result)
    },
  }
}

/**
 * Consumers ignore the active context. It is that of the call that started them, whose trace would otherwise grow for as
 * long as they run.
 */
function placementOf({ name, headers }: Operation, active: Context): Placement {
  if (name === 'create') return { kind: SpanKind.PRODUCER, parent: active }
  if (headers === undefined)
    return { kind: SpanKind.CLIENT, parent: name === 'send' ? active : ROOT_CONTEXT }
  const carried = contextOf({ headers })
  const creator = spanIn(carried)
  if (name === 'process') return { kind: SpanKind.CONSUMER, parent: carried, link: creator }
  if (creator === undefined) return { kind: SpanKind.PRODUCER, parent: active }
  // A record that is sent again, such as a retry or a dead-letter record, stays in its trace.
  const isSameTrace = spanIn(active)?.traceId === creator.traceId
  return { kind: SpanKind.CLIENT, parent: isSameTrace ? active : carried, link: creator }
}

function spanIn(carrier: Context): SpanContext | undefined {
  const found = trace.getSpanContext(carrier)
  return found !== undefined && isSpanContextValid(found) ? found : undefined
}

function attributesOf(operation: Operation, clientId: string): Attributes {
  const { name, group, isTombstone, attempt } = operation
  return {
    // Backends connect producers and consumers by this value, and the other side may be a Kafka client.
    'messaging.system': 'kafka',
    'messaging.operation.name': name,
    'messaging.operation.type': name === 'commit' || name === 'acknowledge' ? 'settle' : name,
    'messaging.client.id': clientId,
    ...(group !== undefined && { 'messaging.consumer.group.name': group }),
    ...(isTombstone === true && { 'messaging.kafka.message.tombstone': true }),
    ...(attempt !== undefined && { 'sluice.attempt': attempt }),
    ...targetAttributes(operation),
  }
}

function targetAttributes(target: OperationTarget): Attributes {
  const { topic, partition, offset, id, recordCount } = target
  return {
    ...(topic !== undefined && { 'messaging.destination.name': topic }),
    ...(partition !== undefined && { 'messaging.destination.partition.id': String(partition) }),
    ...(offset !== undefined && { 'messaging.kafka.offset': offset }),
    ...(id !== undefined && { 'messaging.message.id': id }),
    ...(recordCount !== undefined && { 'messaging.batch.message_count': recordCount }),
  }
}

/** `error.type` must have few distinct values: an error's code, or else its class. */
function errorTypeOf(error: unknown): string {
  if (!isError(error)) return '_OTHER'
  return 'code' in error && typeof error.code === 'string' ? error.code : error.name
}
