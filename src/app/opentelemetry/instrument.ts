/** Turns tracing on and off, by subscribing to the channel on which clients request a tracer. */
import { trace, type TracerProvider } from '@opentelemetry/api'
import { tracerChannel, type TracerMessage } from '../../host/system/node-diagnostics.ts'
import { startSpan } from './spans.ts'

/** The options of `instrument`. */
export interface InstrumentOptions {
  /** The provider that creates the spans. Default: the global provider, even if it is registered later. */
  readonly tracerProvider?: TracerProvider
}

/** The result of `instrument`. */
export interface Instrumentation {
  /** Undoes this call of `instrument`. Spans that have already started still end. */
  readonly disable: () => void
}

/**
 * Traces all clients and Streams applications in this thread, including those that already exist. Spans follow the
 * OpenTelemetry messaging conventions, and the global propagator writes the trace context into record headers.
 *
 * A second call does not duplicate spans: the latest call that is not disabled applies.
 *
 * @throws TypeError If an option is unknown or invalid.
 *
 * @example
 * import { instrument } from 'sluice/opentelemetry'
 * instrument()
 */
export function instrument(options: InstrumentOptions = {}): Instrumentation {
  const tracer = providerOf(options).getTracer('sluice')
  const supply = (published: unknown): void => {
    const message = published as TracerMessage // only clients publish on this channel
    message.tracer = { start: (operation) => startSpan(tracer, message.clientId, operation) }
  }
  tracerChannel.subscribe(supply)
  return {
    disable: () => {
      tracerChannel.unsubscribe(supply)
    },
  }
}

function providerOf(options: InstrumentOptions): TracerProvider {
  const usage = 'call instrument() or instrument({ tracerProvider })'
  const given: unknown = options // untyped callers may pass anything
  if (typeof given !== 'object' || given === null)
    throw new TypeError(`the options are ${String(given)}: ${usage}`)
  const unknownOption = Object.keys(given).find((name) => name !== 'tracerProvider')
  if (unknownOption !== undefined)
    throw new TypeError(`there is no option ${unknownOption}: ${usage}`)
  const provider = options.tracerProvider ?? trace.getTracerProvider()
  if (typeof (provider.getTracer as unknown) === 'function') return provider
  throw new TypeError('tracerProvider has no method getTracer: pass a TracerProvider')
}
