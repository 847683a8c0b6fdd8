/**
 * Publishes produced and consumed records on Node's diagnostics channels, for tracers: `sluice:producer:send`, and the
 * tracing channel `sluice:consumer:handle`. The instrumentation for OpenTelemetry supplies its tracer through a third
 * channel, so it reaches every copy of the SDK in the thread without patching a module.
 */
import { channel, tracingChannel } from 'node:diagnostics_channel'
import {
  type AddedHeaders,
  type Diagnostics,
  type HandleMessage,
  type SendMessage,
} from '../../ports/diagnostics.ts'
import { type Tracer } from '../../ports/tracer.ts'

/** A client's request for a tracer. Subscribers overwrite each other, so only the last one creates spans. */
export interface TracerMessage {
  readonly clientId: string
  tracer?: Tracer
}

export const tracerChannel = channel('sluice:client:tracer')
const send = channel('sluice:producer:send')
const handle = tracingChannel<object, HandleMessage>('sluice:consumer:handle')
const { start, asyncEnd, error } = handle

export function nodeDiagnostics(clientId: string): Diagnostics {
  const tracer = (): Tracer | undefined => {
    if (!tracerChannel.hasSubscribers) return undefined
    const message: TracerMessage = { clientId }
    tracerChannel.publish(message)
    return message.tracer
  }
  return { tracer, sending, handling }
}

const sending: Diagnostics['sending'] = (topic, record) => {
  if (!send.hasSubscribers) return undefined
  const headers: AddedHeaders = {}
  send.publish({ topic, record, headers } satisfies SendMessage)
  return headers
}

const handling: Diagnostics['handling'] = (group, record, attempt) => {
  const hasSubscribers = start.hasSubscribers || asyncEnd.hasSubscribers || error.hasSubscribers
  if (!hasSubscribers) return attempt()
  const work = async (): Promise<unknown> => Promise.resolve(attempt())
  return handle.tracePromise(work, { group, record })
}
