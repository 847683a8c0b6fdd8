/** Logs which records a task drops and why. A counter alone would go unnoticed until results were found missing. */
import { OperatorError } from '../../core/topology/topology-error.ts'
import { reasonOf } from '../../../../client/handler/dead-letter.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { type Telemetry } from '../../../../ports/telemetry.ts'
import { type FailedRecord } from '../streams-options.ts'
import { dropCodes } from './error-handler.ts'

interface DropStats {
  /** The location of the first dropped record. */
  readonly first: string
  count: number
}

export class DroppedRecordLog {
  readonly #telemetry: Telemetry
  readonly #clock: Clock | undefined
  readonly #droppedTopic: string | undefined
  readonly #causes = new Map<string, DropStats>()

  constructor(telemetry: Telemetry, clock?: Clock, droppedTopic?: string) {
    this.#droppedTopic = droppedTopic
    this.#clock = clock
    this.#telemetry = telemetry
  }

  /** Counts a record that failed and was skipped or dead-lettered. */
  failed(error: unknown, record: FailedRecord | undefined): void {
    if (!(error instanceof OperatorError)) return // any other error stops the application
    const { operator, phase, cause } = error
    this.dropped(operator, phase, record, `it could not ${phase} them: ${reasonOf(cause)}`)
  }

  /** Counts a dropped record. Logs the 1st, 10th, 100th and so on for each operator and cause. */
  dropped(
    operator: string,
    cause: string,
    record: FailedRecord | undefined,
    description = cause,
  ): void {
    const key = `${operator}: ${cause}`
    const known = this.#causes.get(key) ?? { first: positionText(record), count: 0 }
    this.#causes.set(key, known)
    known.count += 1
    if (!Number.isInteger(Math.log10(known.count))) return
    const { first, count } = known
    const advice = cause.includes('in the future')
      ? this.#clock?.virtual?.adviceFor(Infinity)
      : undefined
    const isKept = this.#droppedTopic !== undefined && Object.hasOwn(dropCodes, cause)
    const kept = isKept ? `. They are kept in the topic ${this.#droppedTopic}` : ''
    const reason = `${operator} is dropping records: ${description}; ${count} so far, first: ${first}${kept}${advice ?? ''}`
    this.#telemetry.log('warn', 'streams-records-dropped', { operator, count, first, reason })
  }
}

function positionText(record: FailedRecord | undefined): string {
  if (record === undefined) return 'the result of a timer or punctuation'
  return `${record.topic}-${record.partition} at offset ${record.offset}`
}
