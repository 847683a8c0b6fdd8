/** Runs a writer for each table whose topic's partition 0 this broker leads. It also maintains its share of the tables without a writer. */
import { type TopicId } from '../../../base/id.ts'
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type DutyHealth } from '../../../protocol/core/api/health.ts'
import { topicResource } from '../../../config/effective-config.ts'
import { tableHealth } from '../core/health.ts'
import { type RowFilter } from '../core/rows/requests.ts'
import { idleTableIds, maintainerOf } from '../core/table/idle-tables.ts'
import { type TableMetadata, totalsOf } from '../core/table/table-metadata.ts'
import { topicsWithTables } from '../core/table/table-policy.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type Metric, metric } from '../../../ports/telemetry.ts'
import { Semaphore } from '../../../runtime/semaphore.ts'
import { type CommandOutcome } from './erase-rows.ts'
import { IdleTable } from './idle-table.ts'
import { type TableDeps } from './table-deps.ts'
import { type TableHolds } from './table-holds.ts'
import { notWriter, TableWriter, type WriterDeps } from './table-writer.ts'
import { type Warehouse } from './warehouse.ts'

type WriterCall = Apis['call-table-writer']

/** One round can upload while another encodes. */
const concurrentRounds = 2

export class TableManager {
  readonly #deps: WriterDeps
  readonly #holds: TableHolds
  readonly #writers = new Map<TopicId, TableWriter>()
  readonly #idle = new Map<TopicId, IdleTable>()
  #idleIds: ReadonlySet<TopicId> = new Set()
  #enabled: ReadonlySet<TopicId> = new Set()
  #applied: MetadataImage | undefined

  constructor(deps: TableDeps, warehouse: Warehouse, holds: TableHolds) {
    // Each table queues at most one round.
    const rounds = new Semaphore({ concurrencyMax: concurrentRounds, queueCountMax: Infinity })
    this.#deps = { ...deps, warehouse, rounds }
    this.#holds = holds
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.#apply(this.#deps.metadata.current())
      await this.#deps.metadata.published.wait({ signal })
    }
  }

  async call(
    { topicId, action, rows = { keys: [] }, resetsColumns }: WriterCall['request'],
    deadlineAtMs: number,
  ): Promise<Outcome<WriterCall['response']>> {
    const writer = this.#writers.get(topicId)
    if (writer === undefined) return notWriter
    let outcome: CommandOutcome | undefined
    if (action === 'flush') outcome = await writer.flush(deadlineAtMs)
    else if (action === 'erase') outcome = await writer.erase(rows, deadlineAtMs)
    else if (action !== 'report')
      outcome = await writer.command(action, deadlineAtMs, resetsColumns)
    if (outcome?.ok === false) return outcome
    return { ok: true, value: { status: writer.status(), isChanged: false, ...outcome?.value } }
  }

  /** Any broker can erase rows of a table without a writer. */
  async eraseIdle(id: TopicId, rows: RowFilter, deadlineAtMs: number): Promise<CommandOutcome> {
    return new IdleTable(this.#deps, id).erase(rows, deadlineAtMs)
  }

  health(): DutyHealth | undefined {
    const writers = Array.from(this.#writers.values(), (writer) => ({
      topic: writer.term.topic,
      commitIntervalMs: writer.policy()?.commitIntervalMs ?? 0,
      ...writer.status(),
    }))
    const { topics } = this.#deps.metadata.current()
    return tableHealth(
      [...this.#enabled].flatMap((id) => topics.get(id) ?? []),
      writers,
    )
  }

  metrics(): readonly Metric[] {
    if (this.#writers.size === 0) return []
    const gauge = (
      name: Metric['name'],
      valueOf: (writer: TableWriter) => number | undefined,
    ): Metric =>
      metric(
        name,
        [...this.#writers.values()].flatMap((writer) => {
          const value = valueOf(writer)
          return value === undefined ? [] : [{ labels: { topic: writer.term.topic }, value }]
        }),
      )
    const stored = (name: Metric['name'], valueOf: (metadata: TableMetadata) => number): Metric =>
      gauge(name, (writer) => {
        const metadata = writer.metadata()
        return metadata && valueOf(metadata)
      })
    return [
      gauge('sluice_table_lag_seconds', (writer) => writer.status().lagMs / 1000),
      stored('sluice_table_rows', (metadata) => totalsOf(metadata).rowCount),
      stored('sluice_table_invalid_rows', (metadata) => metadata.invalidRowCount),
      stored('sluice_table_skipped_offsets', (metadata) => metadata.skippedOffsetCount),
      stored('sluice_table_files', (metadata) => totalsOf(metadata).fileCount),
      stored('sluice_table_bytes', (metadata) => totalsOf(metadata).sizeBytes),
    ]
  }

  #applyToIdle(image: MetadataImage, before: MetadataImage | undefined): void {
    const { identity, background, hasUpToDateImage } = this.#deps
    const isOwn = (id: TopicId): boolean =>
      this.#idleIds.has(id) && maintainerOf(image, id) === identity.nodeId
    for (const [id, table] of this.#idle) {
      const resource = topicResource(image.topics.get(id)?.name ?? '')
      if (!isOwn(id)) {
        table.stop()
        this.#idle.delete(id)
      } else if (image.configs.get(resource) !== before?.configs.get(resource)) table.wake()
    }
    for (const id of this.#idleIds) {
      if (this.#idle.has(id) || !isOwn(id) || !hasUpToDateImage()) continue
      const table = new IdleTable(this.#deps, id)
      this.#idle.set(id, table)
      background.spawn('idle-table', async (signal) => table.run(signal))
    }
  }

  #apply(image: MetadataImage): void {
    const { identity, background, hasUpToDateImage } = this.#deps
    const before = this.#applied
    this.#applied = image
    if (
      image.configs !== before?.configs ||
      image.topicIds !== before.topicIds ||
      image.features !== before.features
    ) {
      if (this.#deps.warehouse.isConfigured()) this.#idleIds = idleTableIds(image)
      this.#enabled = new Set(topicsWithTables(image).map(({ id }) => id))
      this.#holds.keepOnly(this.#enabled)
    }
    this.#applyToIdle(image, before)
    for (const [id, writer] of this.#writers) {
      const resource = topicResource(writer.term.topic)
      if (
        this.#enabled.has(id) &&
        image.topics.get(id)?.partitions[0]?.leaderEpoch === writer.term.epoch
      ) {
        if (image.configs.get(resource) !== before?.configs.get(resource)) writer.wake()
        continue
      }
      writer.stop()
      this.#writers.delete(id)
    }
    for (const topicId of this.#enabled) {
      const topic = image.topics.get(topicId)
      const first = topic?.partitions[0]
      if (topic === undefined || first?.leader !== identity.nodeId) continue
      if (this.#writers.has(topicId) || !hasUpToDateImage()) continue
      const writer = new TableWriter(this.#deps, {
        topicId,
        topic: topic.name,
        epoch: first.leaderEpoch,
      })
      this.#writers.set(topicId, writer)
      background.spawn('table-writer', async (signal) => writer.run(signal))
    }
  }
}
