/** How far a sink that copies by transaction has come in one topic: what it has committed, and what it has staged. */
import { type PointTable } from '../../core/consistent-point.ts'
import { definitionOf } from '../../core/target-ddl.ts'
import { type Completeness, isDueForRefresh } from '../../core/tombstone-guard.ts'
import { type Feed, type OffsetRow, type OffsetUpdate } from './offset-table.ts'
import { type TableChange } from './table-copy.ts'
import { parseDefinition } from './target-columns.ts'

export class TopicCopy {
  feed: Feed
  layout: PointTable
  /** By partition, the end of what is committed or staged. */
  positions: number[]
  /** By partition, an offset that the next commit must reach, because compaction has removed records before it. */
  required: number[] = []
  /** Applies to `positions`. */
  completeness: Completeness
  /** The staged records replace all rows. */
  isRefill = false
  #stored: { offsets: readonly number[]; definition: string | undefined; atMs: number }
  #generation: string | undefined

  /** `starts` are for the partitions that have no row. */
  constructor(
    feed: Feed,
    layout: PointTable,
    {
      rows,
      starts,
    }: { readonly rows: ReadonlyMap<number, OffsetRow>; readonly starts: readonly number[] },
    now: Completeness,
  ) {
    const all = [...rows.values()]
    const definition = all[0]?.definition ?? undefined
    this.feed = feed
    this.layout = layout
    // A table whose snapshot has yet to start has no offsets, and its rows must still count.
    const firsts = starts.length > 0 ? starts : Array<number>(Math.max(1, rows.size)).fill(0)
    this.positions = firsts.map((start, partition) => rows.get(partition)?.nextOffset ?? start)
    this.completeness = {
      atMs: Math.min(now.atMs, ...all.map(({ atMs }) => atMs)),
      retentionMs: Math.min(now.retentionMs, ...all.map(({ retentionMs }) => retentionMs)),
    }
    this.#stored = {
      offsets: all.length === 0 ? [] : [...this.positions],
      definition,
      atMs: this.completeness.atMs,
    }
    this.#generation = parseDefinition(definition)?.generation
  }

  get isNew(): boolean {
    return this.#stored.offsets.length === 0
  }

  /** Whether the rows stem from a snapshot that the source has replaced. */
  get isSuperseded(): boolean {
    return this.#generation !== generationOf(this.layout)
  }

  /** False while the point is older than what the sink has read. */
  get canReachPoint(): boolean {
    const { endOffsets } = this.layout
    return endOffsets.every(
      (end, at) => end >= Math.max(this.positions[at] ?? 0, this.required[at] ?? 0),
    )
  }

  get isAtPoint(): boolean {
    const { endOffsets } = this.layout
    return this.canReachPoint && endOffsets.every((end, at) => end === this.positions[at])
  }

  /** The offsets between the last commit and `ends`. */
  lagBehind(ends: readonly number[]): number {
    const { offsets } = this.#stored
    return ends.reduce((sum, end, at) => sum + Math.max(0, end - (offsets[at] ?? 0)), 0)
  }

  refill(now: Completeness): void {
    this.feed = { ...this.feed, topicId: this.layout.topicId }
    this.positions = [...this.layout.startOffsets]
    this.required = []
    this.completeness = now
    this.isRefill = true
    this.#generation = generationOf(this.layout)
  }

  get change(): TableChange {
    const { definition } = this.#stored
    return {
      sqlName: this.feed.target,
      layout: this.layout,
      before: parseDefinition(definition),
      isAltered: this.#definition !== definition,
      isRefill: this.isRefill,
    }
  }

  /** Empty if the stored rows are up to date. */
  get updates(): readonly OffsetUpdate[] {
    const { feed, positions, completeness } = this
    const stored = this.#stored
    const definition = this.#definition
    const isSame =
      !this.isRefill &&
      definition === stored.definition &&
      positions.every((position, at) => position === stored.offsets[at]) &&
      !isDueForRefresh({ ...completeness, atMs: stored.atMs }, completeness.atMs)
    if (isSame) return []
    return positions.map((nextOffset, partition) => ({
      ...completeness,
      feed,
      partition,
      nextOffset,
      definition,
    }))
  }

  markStored(): void {
    const { atMs } = this.completeness
    this.#stored = { offsets: [...this.positions], definition: this.#definition, atMs }
    this.isRefill = false
  }

  get #definition(): string {
    return definitionOf(this.layout, parseDefinition(this.#stored.definition), this.#generation)
  }
}

/** A cluster that is restored from a backup can count to the same generation again, but not at the same offsets. */
function generationOf({ topicId, generation, startOffsets }: PointTable): string {
  return [topicId, generation, ...startOffsets].join()
}
