/**
 * Publishes produced and consumed records on Node's diagnostics channels, for tracers: `sluice:producer:send`, and the
 * tracing channel `sluice:consumer:handle`.
 */
import { channel, tracingChannel } from 'node:diagnostics_channel'
import {
  type AddedHeaders,
  type Diagnostics,
  type HandleMessage,
  type SendMessage,
} from '../../engine/ports/diagnostics.ts'

const send = channel('sluice:producer:send')
const handle = tracingChannel<unknown, HandleMessage>('sluice:consumer:handle')
const { start, asyncEnd, error } = handle

export const nodeDiagnostics: Diagnostics = {
  sending: (topic, record) => {
    if (!send.hasSubscribers) return undefined
    const headers: AddedHeaders = {}
    send.publish({ topic, record, headers } satisfies SendMessage)
    return headers
  },
  handling: (group, handler, record, context) => {
    const hasSubscribers = start.hasSubscribers || asyncEnd.hasSubscribers || error.hasSubscribers
    if (!hasSubscribers) return handler(record, context)
    const work = async (): Promise<unknown> => Promise.resolve(handler(record, context))
    return handle.tracePromise(work, { group, record })
  },
}
