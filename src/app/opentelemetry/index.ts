/** The entry point `sluice/opentelemetry`. It is separate, because `@opentelemetry/api` is an optional dependency. */
export { instrument, type Instrumentation, type InstrumentOptions } from './instrument.ts'
export { contextOf } from './propagation.ts'
