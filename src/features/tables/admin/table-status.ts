/** Words the state of an Iceberg table and the effects of changes to it, for the CLI, `doctor` and the HTTP API. */
import { commandLine } from '../../../base/command-line.ts'
import { counted } from '../../../base/counted.ts'
import { type TableAction, type TableDescription } from '../core/api/tables.ts'
import { SluiceError } from '../../../client/errors.ts'

/** Facts that need attention, each with its next step. */
export function tableNotes(table: TableDescription): readonly string[] {
  const { name, topic, state, reason, contents } = table
  const { invalidRowCount = 0, skippedOffsetCount = 0 } = contents ?? {}
  const deletion = commandLine('table delete', [name])
  const notes = [
    reason,
    table.isRebuilding &&
      'A rebuild is in progress. Queries see the earlier rows until it has caught up.',
    ...(table.warnings ?? []),
    state === 'disabled' &&
      `The table receives no records, because sluice.iceberg.mode of ${topic} is disabled. To delete its files: ${deletion}`,
    state === 'topic-deleted' &&
      `The table keeps the rows of a deleted topic. To delete its files: ${deletion}`,
    invalidRowCount > 0 &&
      `${counted(invalidRowCount, 'record')} could not be converted. Their rows have the reason in _kafka_error.`,
    skippedOffsetCount > 0 &&
      `The table lacks ${counted(skippedOffsetCount, 'offset')} of the topic, which were deleted before it read them.`,
  ]
  return notes.filter((note) => typeof note === 'string')
}

/** What an action will do. Throws `SluiceError` if the table's state rules it out, before the user is prompted. */
export function describeTableAction(table: TableDescription, action: TableAction): string {
  const { name, topic, state, contents } = table
  const hasWriter = state !== 'disabled' && state !== 'topic-deleted'
  if (hasWriter && action === 'delete') {
    const disabling = commandLine('config set', ['topic', topic, 'sluice.iceberg.mode=disabled'])
    const message = `The table ${name} is still being written. Disable it first: ${disabling}`
    throw new SluiceError('INVALID_REQUEST', message)
  }
  if (!hasWriter && action !== 'delete' && action !== 'erase') {
    const why = state === 'disabled' ? 'it is disabled' : 'its topic is deleted'
    throw new SluiceError('INVALID_REQUEST', `Cannot ${action} the table ${name}, because ${why}.`)
  }
  const rows = contents === undefined ? 'rows' : counted(contents.rowCount, 'row')
  return {
    flush: `Commits the acknowledged records of ${topic} to its table now.`,
    resume: `Resumes the paused partitions of the table ${name}. The invalid records of the next batch become rows with their errors. A diverged partition skips the records below the table's offset.`,
    rebuild: `Fills the table ${name} again from the topic, and then replaces its ${rows}. Rows whose records the topic no longer has are lost.`,
    erase: `Permanently erases the selected rows of the table ${name}, and its earlier snapshots.`,
    delete: `Permanently deletes the table ${name} and its ${rows}.`,
  }[action]
}
