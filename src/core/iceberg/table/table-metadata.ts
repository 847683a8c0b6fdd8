/**
 * The contents of a table's metadata file, and the only functions that derive the next one. Each returns the next
 * version, and asserts the invariants that README.md lists.
 */
import { timestampOf } from '../../../base/ages.ts'
import { assert, present } from '../../../base/assert.ts'
import { type Epoch, type Offset, type TopicId } from '../../../base/id.ts'
import { type Partitioning } from '../rows/partitioning.ts'
import {
  childrenOf,
  type Field,
  initialSchema,
  type KeyMode,
  lastColumnId,
  type TableSchema,
  type ValueMode,
} from '../schema.ts'
import { type TablePolicy } from './table-policy.ts'

/** How far a table has read one partition of its topic. */
export interface Position {
  readonly next: Offset
  /** The leader epoch of the last batch that was read. Absent if there is none to compare with the log. */
  readonly epoch?: Epoch | undefined
  readonly pause?: Pause | undefined
}

interface Pause {
  readonly kind: 'diverged' | 'invalid'
  readonly reason: string
  /** Why the record is invalid. It may quote the record, so only a caller with the `read` ACL may see it. */
  readonly error?: string
}

export interface Totals {
  readonly fileCount: number
  readonly rowCount: number
  readonly sizeBytes: number
}

export interface Snapshot {
  /** Below 2^53, so that every JSON parser keeps it exact. */
  readonly id: number
  readonly parentId: number | undefined
  /** The version that added the snapshot, which is also its Iceberg sequence number. */
  readonly version: number
  readonly atMs: number
  readonly operation: 'append' | 'replace' | 'delete'
  readonly manifestList: string
  readonly schemaId: number
  readonly added: Totals
  readonly removed: Totals
  readonly total: Totals
}

export interface TableMetadata {
  /** Increases with every write of the pointer, also across a rebuild. */
  readonly version: number
  readonly uuid: string
  readonly location: string
  readonly topicId: TopicId
  readonly topic: string
  /** The leader epoch of partition 0 in which the writer took over. */
  readonly epoch: number
  /** The table is deleted. This file only keeps its version from being reused. */
  readonly isDeleted: boolean
  readonly updatedAtMs: number
  readonly mode: ValueMode
  readonly key: KeyMode
  readonly partitioning: Partitioning
  /** Every partitioning that the table has had. */
  readonly partitionings: readonly Partitioning[]
  /** The schemas of the retained snapshots. The current one is last. */
  readonly schemas: readonly TableSchema[]
  /** Oldest first. The current one is last. */
  readonly snapshots: readonly Snapshot[]
  /** Earlier metadata files, oldest first. */
  readonly history: readonly { readonly path: string; readonly atMs: number }[]
  /** By partition index. */
  readonly positions: ReadonlyMap<number, Position>
  readonly invalidRowCount: number
  readonly skippedOffsetCount: number
}

/** The metadata that a commit starts from, and its circumstances. */
export interface CommitBase {
  readonly metadata: TableMetadata
  /** The path of that metadata. */
  readonly path: string
  readonly policy: TablePolicy
  /** This and the next are as in `Moment`. */
  readonly wallMs: number
  readonly unconfirmedMs?: number
}

/** What a commit read of one partition. */
export interface Advance {
  readonly partition: number
  /** The position at which the read began. */
  readonly from: Position | undefined
  readonly to: Position
  /** Offsets between the two that were not read. */
  readonly skippedCount: number
}

/** A snapshot, without the fields that follow from the table. */
export type SnapshotChange = Pick<
  Snapshot,
  'id' | 'operation' | 'manifestList' | 'added' | 'removed'
>

export interface TableChange {
  readonly advances?: readonly Advance[]
  readonly schema?: TableSchema
  readonly snapshot?: SnapshotChange | undefined
  readonly invalidRowCount?: number
}

export const noFiles: Totals = { fileCount: 0, rowCount: 0, sizeBytes: 0 }

const historyLength = 10
/** Iceberg's default. Without a limit by age, an idle table would keep its replaced files indefinitely. */
const snapshotAgeMsMax = 5 * 86_400_000

export function currentSchema({ schemas }: TableMetadata): TableSchema {
  return present(schemas.at(-1), 'the current schema')
}

export function totalsOf({ snapshots }: TableMetadata): Totals {
  return snapshots.at(-1)?.total ?? noFiles
}

/** A new, rebuilt or deleted table. */
export function emptyTable(
  identity: Pick<
    TableMetadata,
    'version' | 'uuid' | 'location' | 'topicId' | 'topic' | 'epoch' | 'isDeleted' | 'updatedAtMs'
  >,
  { mode, key, partitioning }: Pick<TablePolicy, 'mode' | 'key' | 'partitioning'>,
): TableMetadata {
  return {
    ...identity,
    mode,
    key,
    partitioning,
    partitionings: [partitioning],
    schemas: [initialSchema({ mode, key })],
    snapshots: [],
    history: [],
    positions: new Map(),
    invalidRowCount: 0,
    skippedOffsetCount: 0,
  }
}

/** The fencing write. It changes no rows and no offsets. */
export function takenOver(base: CommitBase, epoch: number): TableMetadata {
  assert(epoch >= base.metadata.epoch, 'a writer took over a table from a later epoch')
  return { ...nextVersion(base), epoch }
}

/** Commits rows together with the offsets that they came from, or a maintenance snapshot, and expires old snapshots. */
export function committed(base: CommitBase, change: TableChange): TableMetadata {
  const { metadata, policy } = base
  const { advances = [], schema = currentSchema(metadata), snapshot } = change
  assert(!metadata.isDeleted, 'a commit to a deleted table')
  assertEvolves(currentSchema(metadata), schema)
  assertRowsMatchOffsets(advances, snapshot)
  const next = nextVersion(base)
  const snapshots = retainedSnapshots(
    snapshot === undefined ? next.snapshots : withSnapshot(next, snapshot, schema.id),
    base,
  )
  const isUsed = ({ id }: TableSchema): boolean =>
    id !== schema.id && snapshots.some(({ schemaId }) => schemaId === id)
  return {
    ...next,
    mode: policy.mode,
    partitioning: policy.partitioning,
    partitionings: [...new Set([...next.partitionings, policy.partitioning])],
    schemas: [...next.schemas.filter(isUsed), schema],
    snapshots,
    positions: advanced(next.positions, advances),
    invalidRowCount: next.invalidRowCount + (change.invalidRowCount ?? 0),
    skippedOffsetCount: advances.reduce(
      (sum, { skippedCount }) => sum + skippedCount,
      next.skippedOffsetCount,
    ),
  }
}

/** A snapshot expires by count, or by the time since the next one replaced it. The current one never does. */
export function retainedSnapshots(
  snapshots: readonly Snapshot[],
  { policy, wallMs }: Pick<CommitBase, 'policy' | 'wallMs'>,
): readonly Snapshot[] {
  const ageMsMax = Math.min(
    snapshotAgeMsMax,
    policy.retentionMs < 0 ? Infinity : policy.retentionMs,
  )
  return snapshots
    .filter((_, at) => wallMs - (snapshots[at + 1]?.atMs ?? Infinity) <= ageMsMax)
    .slice(-policy.snapshotCount)
}

function nextVersion({ metadata, path, ...now }: CommitBase): TableMetadata {
  return {
    ...metadata,
    version: metadata.version + 1,
    // Readers reject a history whose times go back.
    updatedAtMs: Math.max(Math.floor(timestampOf(now)), metadata.updatedAtMs + 1),
    history: [...metadata.history, { path, atMs: metadata.updatedAtMs }].slice(-historyLength),
  }
}

function withSnapshot(
  next: TableMetadata,
  change: SnapshotChange,
  schemaId: number,
): readonly Snapshot[] {
  const before = totalsOf(next)
  const sum = (key: keyof Totals): number => before[key] + change.added[key] - change.removed[key]
  const total = {
    fileCount: sum('fileCount'),
    rowCount: sum('rowCount'),
    sizeBytes: sum('sizeBytes'),
  }
  const parentId = next.snapshots.at(-1)?.id
  const { version, updatedAtMs: atMs } = next
  return [...next.snapshots, { ...change, parentId, version, atMs, schemaId, total }]
}

function advanced(
  positions: TableMetadata['positions'],
  advances: readonly Advance[],
): TableMetadata['positions'] {
  const after = new Map(positions)
  for (const { partition, from, to } of advances) {
    assert(
      from?.next === after.get(partition)?.next,
      "a commit does not start at the table's offset",
    )
    assert(to.next >= (from?.next ?? 0), "a commit moves the table's offset back")
    const isStopped = from?.pause?.kind === 'diverged' && to.next !== from.next
    assert(!isStopped, 'a commit reads a diverged partition')
    after.set(partition, to)
  }
  return after
}

function assertRowsMatchOffsets(
  advances: readonly Advance[],
  snapshot: SnapshotChange | undefined,
): void {
  if (snapshot === undefined) return
  const { operation, added, removed } = snapshot
  const readCount = advances.reduce((sum, { from, to }) => sum + to.next - (from?.next ?? 0), 0)
  if (operation === 'append')
    assert(added.rowCount <= readCount && removed.fileCount === 0, 'rows without their offsets')
  else if (operation === 'replace')
    assert(added.rowCount === removed.rowCount, 'a merge changed the number of rows')
  else assert(added.fileCount === 0, 'a deletion added files')
}

/** Every field keeps its ID, and a new field gets an ID that was never used. */
function assertEvolves(before: TableSchema, after: TableSchema): void {
  if (after.id === before.id) return
  const idsOf = (fields: readonly Field[]): readonly number[] =>
    fields.flatMap(({ id, type }) => [id, ...idsOf(childrenOf(type))])
  const [known, ids, lastId] = [
    new Set(idsOf(before.fields)),
    idsOf(after.fields),
    lastColumnId(before),
  ]
  assert(after.id > before.id && new Set(ids).size === ids.length, 'a schema reuses an ID')
  const keptCount = ids.filter((id) => known.has(id)).length
  assert(keptCount === known.size, 'a schema drops a field')
  assert(
    ids.every((id) => known.has(id) || id > lastId),
    'a schema reuses a field ID',
  )
}
