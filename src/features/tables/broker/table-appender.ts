/** Reads a topic from its table's positions, and commits the rows together with the new positions. */
import { freeBuffer } from '../../../base/buffer-refcount.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { partitionIndex, type PartitionIndex } from '../../../base/id.ts'
import { dynamicSetting } from '../../../config/effective-config.ts'
import { type EncodedFile } from '../core/rows/requests.ts'
import { hasLateRows } from '../core/table/maintenance.ts'
import { pauseOf, positionAfter } from '../core/table/positions.ts'
import {
  type Advance,
  currentSchema,
  type Position,
  type TableMetadata,
} from '../core/table/table-metadata.ts'
import { convertsAlike, type TablePolicy, tablePolicy } from '../core/table/table-policy.ts'
import { type TopicImage } from '../../../cluster/metadata/core/image/image.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type OwnedTable } from './owned-table.ts'
import { type Encoded, RowEncoding } from './row-encoding.ts'
import { type TableDeps, TableFault } from './table-deps.ts'
import { partitionsOf, readAppendTime } from './topic-offsets.ts'
import { type PartitionRead, readTopic, type TopicRead } from './topic-reader.ts'

export type AppendResult = Pick<TopicRead, 'problem' | 'hasMore'>

interface Run extends Omit<PartitionRead, 'chunks'> {
  readonly batches: Uint8Array
}

/** The most that one commit reads, which limits the memory of the broker and of the encoder. */
const readBytesMax = 32 * 1024 * 1024
const uploadConcurrency = 8
/** The reason for a pause is stored in the table's metadata. */
const reasonLengthMax = 300

/** Every method needs an owned table, and rejects with a fault that `reasonOf` accepts. */
export class TableAppender {
  readonly #deps: TableDeps
  readonly #table: OwnedTable
  readonly #signal: AbortSignal
  readonly #encoding: RowEncoding
  readonly #suspects = new Set<PartitionIndex>()
  #roundCount = 0

  constructor(deps: TableDeps, table: OwnedTable, topic: string, signal: AbortSignal) {
    this.#deps = deps
    this.#table = table
    this.#signal = signal
    this.#encoding = new RowEncoding(deps, topic, signal)
  }

  /** Commits at most once, and not at all if the topic is idle. */
  async append(topic: TopicImage, policy: TablePolicy): Promise<AppendResult> {
    const { metadata, nodeConfig } = this.#deps
    const { positions } = this.#table.branch()
    const active = partitionsOf(topic).filter(
      (at) => pauseOf(positions.get(at), policy) === undefined,
    )
    // A backlog in the first partitions must not starve the others.
    const first = this.#roundCount++ % Math.max(1, active.length)
    const fileBytes = dynamicSetting(metadata.current(), nodeConfig, 'iceberg.file.bytes')
    return this.#appendFrom(topic, policy, {
      partitions: [...active.slice(first), ...active.slice(0, first)],
      bytesMax: Math.min(fileBytes, readBytesMax),
    })
  }

  /** Ends every pause of a partition. Returns false if there was none. */
  async resume(topic: TopicImage, policy: TablePolicy): Promise<boolean> {
    const { positions } = this.#table.branch()
    const pausedBy = (kind: string): readonly PartitionIndex[] =>
      partitionsOf(topic).filter((at) => positions.get(at)?.pause?.kind === kind)
    const [diverged, invalid] = [pausedBy('diverged'), pausedBy('invalid')]
    // Without its epoch, the position is not compared with the log again.
    const advances = diverged.flatMap((partition): readonly Advance[] => {
      const from = positions.get(partition)
      return from === undefined
        ? []
        : [{ partition, from, to: { next: from.next }, skippedCount: 0 }]
    })
    if (advances.length > 0) await this.#table.commit(policy, { advances })
    for (const partition of invalid) {
      const keeping = { ...policy, invalidRecords: 'keep' } as const
      const { problem } = await this.#appendFrom(topic, keeping, {
        partitions: [partition],
        bytesMax: 0,
      })
      if (problem !== undefined) throw new TableFault(problem)
    }
    return diverged.length + invalid.length > 0
  }

  async #appendFrom(
    topic: TopicImage,
    policy: TablePolicy,
    scope: { readonly partitions: readonly PartitionIndex[]; readonly bytesMax: number },
  ): Promise<AppendResult> {
    const metadata = this.#table.branch()
    const { files } = this.#table
    const calls = { ...this.#deps, topic, signal: this.#signal }
    const request = { ...scope, positions: metadata.positions, suspects: this.#suspects }
    const { partitions, problem, hasMore } = await readTopic(calls, request)
    // The read may include records that were produced for newer settings.
    const latest = tablePolicy(this.#deps.metadata.current(), topic.name)
    if (latest !== undefined && !convertsAlike(policy, latest))
      throw new TableFault('The settings of the table have just changed')
    const runs = partitions.map(({ partition, start, skippedCount, chunks }): Run => ({
      partition,
      start,
      skippedCount,
      batches: join(chunks),
    }))
    const filled = runs.filter(({ batches }) => batches.length > 0)
    const encoded = await this.#encode(metadata, policy, filled)
    const advances = runs
      .map((run) => advanceOf(metadata, run, endOfRun(run, filled.indexOf(run), encoded)))
      .filter(({ from, to }) => from?.next !== to.next || from.pause?.kind !== to.pause?.kind)
    for (const { batches } of filled) freeBuffer(batches.buffer)
    const result = { problem, hasMore: hasMore || encoded.stop !== undefined }
    if (advances.length === 0) return result
    const { schema, invalidCount: invalidRowCount } = encoded
    const isLate = (file: EncodedFile, atMs: number): boolean =>
      hasLateRows(file, atMs, policy.commitIntervalMs)
    let appendedAtMs = this.#deps.ports.clock.wallMs()
    // A backlog or a rebuild also has old timestamps, but must not restart the retention of its rows.
    if (encoded.files.some((file) => isLate(file, appendedAtMs))) {
      const ends = new Map(
        advances.map(({ partition, to }) => [partitionIndex(partition), to.next]),
      )
      appendedAtMs = Math.min(appendedAtMs, await readAppendTime(calls, ends))
    }
    const added = await mapBounded(uploadConcurrency, encoded.files, async (file) =>
      files.writeData(
        metadata,
        policy.partitioning,
        file,
        isLate(file, appendedAtMs) ? appendedAtMs : undefined,
      ),
    )
    const change = { operation: 'append', schema, added, removed: [] } as const
    const snapshot = added.length === 0 ? undefined : await files.writeSnapshot(metadata, change)
    await this.#table.commit(policy, { advances, schema, snapshot, invalidRowCount })
    this.#log(topic.name, advances, encoded)
    return result
  }

  async #encode(
    metadata: TableMetadata,
    policy: TablePolicy,
    runs: readonly Run[],
  ): Promise<Encoded> {
    const schema = currentSchema(metadata)
    if (runs.length === 0) return { type: 'encoded', schema, files: [], invalidCount: 0 }
    return this.#encoding.encode(policy, {
      schema,
      runs: runs.map(({ partition, batches, start }) => ({
        partition,
        batches,
        fromOffset: start.next,
      })),
    })
  }

  #log(
    topic: string,
    advances: readonly Advance[],
    { files, invalidCount, lastInvalid }: Encoded,
  ): void {
    const { telemetry } = this.#deps.ports
    const rowCount = files.reduce((sum, file) => sum + file.rowCount, 0)
    telemetry.log('debug', 'table-committed', { topic, rowCount, fileCount: files.length })
    if (lastInvalid !== undefined)
      telemetry.log('warn', 'table-records-invalid', { topic, count: invalidCount, ...lastInvalid })
    for (const { partition, to, skippedCount } of advances) {
      if (skippedCount > 0)
        telemetry.log('warn', 'table-offsets-skipped', { topic, partition, count: skippedCount })
      if (to.pause !== undefined)
        telemetry.log('error', 'table-partition-paused', {
          topic,
          partition,
          reason: to.pause.reason,
        })
    }
  }
}

/** A round moves tens of MiB, and the garbage collector would let several rounds pile up. */
function join(chunks: readonly Uint8Array[]): Uint8Array {
  const batches = concatBytes(chunks)
  for (const { buffer } of chunks) freeBuffer(buffer)
  return batches
}

/** `index` is the run's index in the encoder's request, or -1 if it had no batches. */
function endOfRun({ start, batches }: Run, index: number, { stop }: Encoded): Position {
  if (index < 0 || (stop !== undefined && index > stop.runIndex)) return start
  if (index !== stop?.runIndex) return positionAfter(start, batches)
  const end = positionAfter(start, batches, stop.offset)
  if (stop.reason === 'full') return end
  const reason = `the record at offset ${stop.offset} is invalid`
  const error = stop.error.slice(0, reasonLengthMax).toWellFormed()
  return { ...end, pause: { kind: 'invalid', reason, error } }
}

function advanceOf(
  { positions }: TableMetadata,
  { partition, skippedCount }: Run,
  to: Position,
): Advance {
  return { partition, from: positions.get(partition), to, skippedCount }
}
