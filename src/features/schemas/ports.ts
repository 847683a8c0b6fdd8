/**
 * The port that parses schemas and checks their compatibility. A node runs it in a worker thread, and the simulator
 * runs it inline.
 */
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type CheckRequest, type CheckResult } from './core/check-request.ts'

/** Runs the checks of `features/schemas/core/checker.ts`, one query at a time. A query that takes too long is rejected. */
export type SchemaChecker = (query: CheckRequest) => Promise<Outcome<CheckResult>>

declare module '../../ports/ports.ts' {
  interface Ports {
    /** If absent, the node cannot lead the schema registry. */
    readonly schemaChecker?: SchemaChecker
  }
}
