/** Says which records a task leaves out and why: nobody looks at counters before results are missing. */
import { OperatorError } from '../../core/topology/topology-error.ts'
import { reasonOf } from '../client/handler/dead-letter.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { type FailedRecord } from './streams-options.ts'

interface Cause {
  /** The first record that was left out. */
  readonly first: string
  count: number
}

export class LeftOut {
  readonly #telemetry: Telemetry
  readonly #causes = new Map<string, Cause>()

  constructor(telemetry: Telemetry) {
    this.#telemetry = telemetry
  }

  /** A record that failed, and was skipped or went to the dead letters. */
  failed(error: unknown, record: FailedRecord | undefined): void {
    if (!(error instanceof OperatorError)) return // others stop the application
    const { operator, phase, cause } = error
    this.saw(operator, phase, record, `it could not ${phase} them: ${reasonOf(cause)}`)
  }

  /** Tells of the first record that an operator leaves out for a cause, then of the tenth, the hundredth and so on. */
  saw(operator: string, cause: string, record: FailedRecord | undefined, why = cause): void {
    const key = `${operator}: ${cause}`
    const known = this.#causes.get(key) ?? { first: positionText(record), count: 0 }
    this.#causes.set(key, known)
    known.count += 1
    if (!Number.isInteger(Math.log10(known.count))) return
    const { first, count } = known
    const reason = `${operator} is dropping records: ${why}; ${count} so far, first: ${first}`
    this.#telemetry.log('warn', 'streams-records-left-out', { operator, count, first, reason })
  }
}

function positionText(record: FailedRecord | undefined): string {
  if (record === undefined) return 'a punctuation record'
  return `${record.topic}-${record.partition} at offset ${record.offset}`
}
