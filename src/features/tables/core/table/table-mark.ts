/**
 * A table's store mark (`features/tiered-storage/core/settings/store-marks.ts`) is `VERSION:GENERATION:OFFSET-SUM`. Records leave the topic only on the
 * strength of a marked version, so the topic can still fill any table that is not behind its mark.
 * The controller appends `:RETENTION-MS` when it deletes the topic.
 */
import { parseStoredValue } from '../../../../config/value.ts'
import { tableRetentionKey, topicSettings as tableTopicSettings } from '../../settings.ts'
import { branchOf, type TableMetadata } from './table-metadata.ts'
import { markLevel } from '../../../tiered-storage/core/index.ts'

export function tableMark(metadata: TableMetadata): string {
  return `${metadata.version}:${branchOf(metadata, 'written').generation}:${offsetSumOf(metadata)}`
}

/** False after a table was created or rebuilt. */
export function isMarkOf(mark: string | undefined, metadata: TableMetadata): boolean {
  return mark?.split(':')[1] === branchOf(metadata, 'written').generation
}

/** The offsets matter if two copies of a warehouse were written in turn, so that both have the same versions. */
export function isBehindMark(metadata: TableMetadata, mark: string | undefined): boolean {
  if (metadata.version < markLevel(mark)) return true
  return isMarkOf(mark, metadata) && offsetSumOf(metadata) < Number(mark?.split(':')[2])
}

/** The table's retention when its topic was deleted. */
export function markedRetentionMs(mark: string | undefined): number | undefined {
  const text = mark?.split(':')[3]
  const parsed =
    text === undefined ? undefined : parseStoredValue(tableTopicSettings[tableRetentionKey], text)
  return parsed?.ok === true ? Number(parsed.value) : undefined
}

function offsetSumOf(metadata: TableMetadata): number {
  const { positions } = branchOf(metadata, 'written')
  return [...positions.values()].reduce((sum, { next }) => sum + next, 0)
}
