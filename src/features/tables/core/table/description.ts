/** Names a table, and combines what the warehouse, the writer and the partition leaders report into its description. */
import { type Offset, partitionIndex, type TopicId } from '../../../../base/id.ts'
import {
  type TableContents,
  type TableDescription,
  type TableName,
  type TablePartition,
  type WriterStatus,
} from '../api/tables.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { columnWarnings } from '../column-warnings.ts'
import { pauseOf } from './positions.ts'
import { branchOf, currentSchema, type TableMetadata, totalsOf } from './table-metadata.ts'
import { catalogNameOf, tablePolicy, topicsWithTables } from './table-policy.ts'

interface Findings {
  readonly stored: { readonly metadata: TableMetadata; readonly path: string } | undefined
  /** Why the warehouse cannot be read. */
  readonly problem: string | undefined
  /** Undefined if no writer responded. */
  readonly status: WriterStatus | undefined
  readonly endOffsets: ReadonlyMap<number, Offset>
  readonly hasOpenTransaction: boolean
}

/** A topic name cannot contain `@`, so the table of a deleted topic never hides that of its successor. */
export function tableNameOf(
  image: MetadataImage,
  topicId: TopicId,
  metadata: TableMetadata | undefined,
): TableName {
  const live = image.topics.get(topicId)?.name
  const topic = live ?? metadata?.topic ?? ''
  return { name: live ?? `${topic}@${topicId}`, topic, topicId }
}

export function describeTable(
  image: MetadataImage,
  topicId: TopicId,
  findings: Findings,
): TableDescription {
  const { stored, problem, status, endOffsets } = findings
  const topic = image.topics.get(topicId)
  const policy = topic && tablePolicy(image, topic.name)
  const positions = stored && branchOf(stored.metadata, 'written').positions
  const indexes = [...(topic?.partitions.keys() ?? positions?.keys() ?? [])]
  const partitions = indexes.map((index): TablePartition => {
    const [position, endOffset] = [positions?.get(index), endOffsets.get(index)]
    const pause = pauseOf(position, policy)?.kind
    return {
      partition: partitionIndex(index),
      ...(position && { nextOffset: position.next }),
      ...(endOffset !== undefined && { endOffset }),
      ...(pause !== undefined && { pause }),
    }
  })
  const lag = problem === undefined ? lagOf(partitions) : undefined
  const writer = policy === undefined ? undefined : topic?.partitions[0]?.leader
  const idle = { state: topic === undefined ? 'topic-deleted' : 'disabled' } as const
  const offline = {
    state: 'offline',
    reason: 'Partition 0 has no available leader. To see why, run: sluice doctor',
  } as const
  const { lagMs, ...state }: WriterStatus = policy === undefined ? idle : (status ?? offline)
  const catalogName = topic && catalogNameOf(image, topic.name)
  // @warning outside: DuckDB confuses two Iceberg tables whose names differ only in case.
  const warnings = [
    ...(stored === undefined ? [] : columnWarnings(currentSchema(stored.metadata))),
    ...(catalogName !== undefined && hasNamesake(image, catalogName) ? [namesakeWarning] : []),
  ]
  return {
    ...tableNameOf(image, topicId, stored?.metadata),
    ...(problem === undefined || state.state === 'failing'
      ? state
      : { state: 'failing', reason: problem }),
    ...(writer !== undefined && { writer }),
    ...(stored && { contents: contentsOf(stored.metadata, stored.path) }),
    ...(lag !== undefined && { lag }),
    ...(lagMs !== undefined && { lagMs: lag === 0 && state.state === 'running' ? 0 : lagMs }),
    partitions,
    ...(catalogName !== undefined && catalogName !== topic?.name && { catalogName }),
    ...(stored?.metadata.rebuild && { isRebuilding: true }),
    ...(findings.hasOpenTransaction && { hasOpenTransaction: true }),
    ...(warnings.length > 0 && { warnings }),
  }
}

const namesakeWarning =
  'The name of another table differs only in case, so DuckDB confuses the two. Set sluice.iceberg.name on this topic.'

/** Only a name with a capital letter is reported, which spares all others the search. */
function hasNamesake(image: MetadataImage, name: string): boolean {
  const folded = name.toLowerCase()
  return (
    folded !== name &&
    topicsWithTables(image).some(
      (other) => other.name !== name && catalogNameOf(image, other.name).toLowerCase() === folded,
    )
  )
}

/** A partition that was never read may start at any offset, unless it is empty. */
function lagOf(partitions: readonly TablePartition[]): number | undefined {
  let lag = 0
  for (const { endOffset, nextOffset = endOffset === 0 ? 0 : undefined } of partitions) {
    if (endOffset === undefined || nextOffset === undefined) return undefined
    lag += Math.max(0, endOffset - nextOffset)
  }
  return lag
}

function contentsOf(metadata: TableMetadata, path: string): TableContents {
  const { location, mode, partitioning, invalidRowCount, skippedOffsetCount, snapshots } = metadata
  const committedAtMs = snapshots.at(-1)?.atMs
  return {
    location,
    metadataLocation: `${location}/${path}`,
    mode,
    partitioning,
    ...totalsOf(metadata),
    invalidRowCount,
    skippedOffsetCount,
    snapshotCount: snapshots.length,
    ...(committedAtMs !== undefined && { committedAtMs }),
  }
}
