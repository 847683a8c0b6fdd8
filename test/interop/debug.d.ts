/**
 * A stub for the `debug` package: @platformatic/kafka refers to one of its types, but does not ship its declarations.
 */

declare module 'debug' {
  export type Debugger = (...words: unknown[]) => void
}
