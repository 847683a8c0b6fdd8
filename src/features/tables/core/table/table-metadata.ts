/**
 * The contents of a table's metadata file, and the only functions that derive the next one. Each returns the next
 * version, and asserts the invariants that README.md lists.
 */
import { assert, present } from '../../../../base/assert.ts'
import { type Epoch, type Offset, type TopicId } from '../../../../base/id.ts'
import { type Partitioning } from '../rows/partitioning.ts'
import {
  childrenOf,
  type Field,
  initialSchema,
  type KeyMode,
  lastColumnId,
  type TableSchema,
  type ValueMode,
  withKeyType,
  withTombstones,
} from '../schema.ts'
import { type CommitTimes, nextTimes } from './commit-times.ts'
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
  readonly operation: 'append' | 'replace' | 'delete' | 'overwrite'
  readonly manifestList: string
  readonly schemaId: number
  readonly added: Totals
  readonly removed: Totals
  readonly total: Totals
}

export interface TableMetadata extends CommitTimes {
  /** `sluice.format`. Format 1 is only read: the next commit writes format 2. */
  readonly format: 1 | 2
  /** Increases with every write of the pointer, also across a rebuild. */
  readonly version: number
  readonly uuid: string
  /** Changes when the offsets begin again. Until the first rebuild, it is the UUID. */
  readonly generation: string
  readonly location: string
  readonly topicId: TopicId
  readonly topic: string
  /** The leader epoch of partition 0 in which the writer took over. */
  readonly epoch: number
  /** The table is deleted. This file only keeps its version from being reused. */
  readonly isDeleted: boolean
  /** The setting, which must outlive the topic. */
  readonly retentionMs: number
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
  /** The table that will replace this one once it has caught up. Readers do not see it. */
  readonly rebuild?: TableMetadata | undefined
}

/** The table that readers see, or the one that receives new rows. They differ only during a rebuild. */
export type Branch = 'served' | 'written'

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
  /** Keeps the snapshots beyond the policy's limits, because those may be outdated. */
  readonly postponesExpiry?: boolean
  /** Defaults to `written`. */
  readonly branch?: Branch
  /** Expires every snapshot that has rows which the current one lacks. */
  readonly forgetsRemovedRows?: boolean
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

export function branchesOf({ rebuild }: TableMetadata): readonly Branch[] {
  return rebuild === undefined ? ['written'] : ['written', 'served']
}

export function branchOf(metadata: TableMetadata, branch: Branch): TableMetadata {
  const { rebuild, version, updatedAtMs } = metadata
  return branch === 'served' || rebuild === undefined
    ? metadata
    : { ...rebuild, version, updatedAtMs }
}

/** A new, rebuilt or deleted table. */
export function emptyTable(
  identity: Pick<
    TableMetadata,
    | 'version'
    | 'uuid'
    | 'location'
    | 'topicId'
    | 'topic'
    | 'epoch'
    | 'isDeleted'
    | 'updatedAtMs'
    | 'undatedFrom'
  >,
  {
    mode,
    key,
    partitioning,
    retentionMs,
  }: Pick<TablePolicy, 'mode' | 'key' | 'partitioning' | 'retentionMs'>,
): TableMetadata {
  const schema = initialSchema({ mode, key })
  return {
    ...identity,
    format: 2,
    generation: identity.uuid,
    retentionMs,
    versionTimes: [],
    mode,
    key,
    partitioning,
    partitionings: [partitioning],
    schemas: [withTombstones(schema)],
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

/** Gives an empty table the UUID and the columns of the one that it replaces, so that queries keep their meaning. */
export function withColumnsOf(old: TableMetadata, empty: TableMetadata): TableMetadata {
  return {
    ...empty,
    uuid: old.uuid,
    schemas: [withTombstones(withKeyType(currentSchema(old), empty.key))],
  }
}

/** Starts to fill `rebuild`, and discards an earlier one. It also fences. */
export function rebuildStarted(base: CommitBase, rebuild: TableMetadata): TableMetadata {
  return { ...takenOver(base, rebuild.epoch), format: 2, version: rebuild.version, rebuild }
}

/** Whether a rebuild has read at least as far as the table that it replaces. */
export function hasRebuildCaughtUp({ positions, rebuild }: TableMetadata): boolean {
  return [...positions].every(([at, { next }]) => (rebuild?.positions.get(at)?.next ?? 0) >= next)
}

/** Replaces the table and all its snapshots by its rebuild, whose files `snapshot` lists. */
export function rebuildPublished(base: CommitBase, snapshot: SnapshotChange): TableMetadata {
  const next = nextVersion(base)
  const rebuild = present(next.rebuild, 'a rebuild to publish')
  const { version, epoch, updatedAtMs, undatedFrom, versionTimes } = next
  const change = { ...snapshot, added: totalsOf(rebuild), removed: totalsOf(next) }
  const snapshots = withSnapshot(next, change, currentSchema(rebuild).id).slice(-1)
  return { ...rebuild, version, epoch, updatedAtMs, undatedFrom, versionTimes, snapshots }
}

/** Whether an empty commit would update the format, the stored retention or the commit times. */
export function isOutdated({ metadata, policy, unconfirmedMs }: CommitBase): boolean {
  if (metadata.undatedFrom !== undefined && unconfirmedMs === undefined) return true
  return metadata.format === 1 || metadata.retentionMs !== policy.retentionMs
}

/** Commits rows together with the offsets that they came from, or a maintenance snapshot, and expires old snapshots. */
export function committed(base: CommitBase, change: TableChange): TableMetadata {
  assert(!base.metadata.isDeleted, 'a commit to a deleted table')
  const next = nextVersion(base)
  if (next.rebuild === undefined || change.branch === 'served') return changed(next, base, change)
  const policy = { ...base.policy, snapshotCount: 1 }
  return { ...next, rebuild: changed(branchOf(next, 'written'), { ...base, policy }, change) }
}

function changed(next: TableMetadata, base: CommitBase, change: TableChange): TableMetadata {
  const { policy } = base
  const { advances = [], schema: given = currentSchema(next), snapshot } = change
  // The rebuild owns the unused field IDs.
  const schema = next.rebuild === undefined ? withTombstones(given) : given
  assertEvolves(currentSchema(next), schema)
  assertRowsMatchOffsets(advances, snapshot)
  const all = snapshot === undefined ? next.snapshots : withSnapshot(next, snapshot, schema.id)
  const removalAt = all.findLastIndex(
    ({ operation }) => operation === 'delete' || operation === 'overwrite',
  )
  const allowed = change.forgetsRemovedRows === true ? all.slice(Math.max(0, removalAt)) : all
  const snapshots = change.postponesExpiry === true ? allowed : retainedSnapshots(allowed, base)
  const isUsed = ({ id }: TableSchema): boolean =>
    id !== schema.id && snapshots.some(({ schemaId }) => schemaId === id)
  return {
    ...next,
    format: 2,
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

function nextVersion({ metadata, path, policy, ...now }: CommitBase): TableMetadata {
  const times = nextTimes(metadata, now, policy.retentionMs)
  const datedFrom = times.undatedFrom === undefined ? (metadata.undatedFrom ?? Infinity) : Infinity
  return {
    ...metadata,
    ...times,
    version: metadata.version + 1,
    retentionMs: policy.retentionMs,
    snapshots: metadata.snapshots.map((one, at, { length }) =>
      one.version < datedFrom
        ? one
        : { ...one, atMs: Math.max(one.atMs, times.updatedAtMs - (length - at)) },
    ),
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
  else if (operation === 'overwrite')
    assert(added.rowCount < removed.rowCount, 'a rewrite removed no rows')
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
