/** Errors that concern one table. The source stores them with that table, and keeps capturing the others. */
import { type ChangeRecord } from '../../../core/change-records.ts'
import { type CapturedTable, type TableProblem } from '../../../core/tables.ts'
import { SluiceError } from '../../../../../app/sdk/index.ts'
import { connectorError, deleteTopicStep } from '../../errors.ts'

const problems = new WeakMap<Error, TableProblem>()

export function tableError(problem: TableProblem): SluiceError {
  const error = connectorError(problem.message)
  problems.set(error, problem)
  return error
}

/** For a topic that no snapshot can repair. */
export function needsNewTopic(
  { topic }: Pick<CapturedTable, 'topic'>,
  reason: string,
): SluiceError {
  const message = `${reason}. ${deleteTopicStep(topic)} The source then takes a new snapshot of that table`
  return tableError({ message, until: 'new-topic' })
}

export function keylessError(table: CapturedTable, event: string): SluiceError {
  const { sqlName } = table
  return needsNewTopic(
    table,
    `no record can express ${event} of ${sqlName}, which has no primary key. Give it one, for example: ALTER TABLE ${sqlName} ADD id bigserial PRIMARY KEY`,
  )
}

/** Rethrows an error that needs no operator. `until` applies to one that `tableError` did not create. */
export function problemOf(error: unknown, until: TableProblem['until']): TableProblem {
  if (!(error instanceof SluiceError) || error.code !== 'CONNECTOR_FAILED') throw error
  return problems.get(error) ?? { message: error.message, until }
}

export function isOversized(error: unknown): error is SluiceError {
  return error instanceof SluiceError && error.code === 'MESSAGE_TOO_LARGE'
}

export function oversizedError({ sqlName }: CapturedTable, error: SluiceError): SluiceError {
  const message = `a row of ${sqlName} is too large: ${error.message.replace(/\.$/, '')}. Up to 16 MiB, raise the topic's max.message.bytes. Otherwise shrink the row, or exclude its column. Then restart the source, which takes a new snapshot of that table`
  return tableError({ message, until: 'restart' })
}

/** The table of the record that was too large: the largest of the topics that the error names, or else of all. */
export function oversizedTableOf(
  error: SluiceError,
  records: readonly ChangeRecord[],
): CapturedTable | undefined {
  const named = records.filter(({ table }) => error.message.includes(table.topic))
  return (named.length > 0 ? named : records).toSorted(
    (one, other) => (other.value?.length ?? 0) - (one.value?.length ?? 0),
  )[0]?.table
}
