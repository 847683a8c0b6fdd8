/**
 * The `process` span of one attempt. It stays open after the handler has ended, until the run has acted on the outcome:
 * the failure callbacks run in it, and a transaction can still fail.
 */
import { type Diagnostics } from '../../ports/diagnostics.ts'
import { type Operation, type Span } from '../../ports/tracer.ts'

/** The fields of a record that identify it in a trace. */
export type TracedRecord = Pick<Operation, 'topic' | 'partition' | 'offset' | 'id' | 'headers'>

export class ProcessSpan {
  readonly #span: Span
  #isOpen = true

  private constructor(span: Span) {
    this.#span = span
  }

  /** Returns undefined while the process is not instrumented. */
  static start(
    diagnostics: Diagnostics | undefined,
    group: string,
    record: TracedRecord,
    attempt: number,
  ): ProcessSpan | undefined {
    const tracer = diagnostics?.tracer()
    if (tracer === undefined) return undefined
    const { topic, partition, offset, id, headers } = record
    const place = { group, topic, partition, offset, id }
    return new ProcessSpan(tracer.start({ name: 'process', ...place, headers, attempt }))
  }

  /** Calls `work` with the span as the active one, if there is one. */
  static within<T>(span: ProcessSpan | undefined, work: () => T): T {
    return span === undefined ? work() : span.#span.run(work)
  }

  /** Fixes the span's end time. */
  stopClock(): void {
    this.#span.stopClock()
  }

  /** Reports success, or the failure. Only the first call has an effect. */
  end(failure?: { readonly error: unknown }): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    if (failure === undefined) this.#span.end()
    else this.#span.fail(failure.error)
  }
}
