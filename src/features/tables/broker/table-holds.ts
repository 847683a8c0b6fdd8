/**
 * Reports to retention and compaction how far each table has read, so that they remove nothing that it still needs. A broker
 * reads that from the warehouse in the background, and only on demand. Until it knows, it retains everything.
 */
import { offset, type Offset, type TopicId } from '../../../base/id.ts'
import { isBehindMark, tableMark } from '../core/table/table-mark.ts'
import { branchOf } from '../core/table/table-metadata.ts'
import { hasTable } from '../core/table/table-policy.ts'
import { type HostedPartition } from '../../../log/partitions/hosted-partition.ts'
import { Semaphore } from '../../../runtime/semaphore.ts'
import { reasonOf, type WarehouseDeps } from './table-deps.ts'
import { type StoredTable } from './table-store.ts'
import { type Warehouse } from './warehouse.ts'
import { storeMarkKey } from '../../tiered-storage/core/index.ts'

interface Hold {
  table: StoredTable | undefined
  /** Infinity while a read is in progress. */
  readAtMs: number
}

/** One pass of retention queries once for each partition. */
const refreshIntervalMs = 1000

export class TableHolds {
  readonly #deps: WarehouseDeps
  readonly #warehouse: Warehouse
  readonly #holds = new Map<TopicId, Hold>()
  /** Each table queues at most one read. */
  readonly #reads = new Semaphore({ concurrencyMax: 8, queueCountMax: Infinity })

  constructor(deps: WarehouseDeps, warehouse: Warehouse) {
    this.#deps = deps
    this.#warehouse = warehouse
  }

  /** Lowers `limit`, before which a caller wants to remove records, to the offset that the topic's table has reached. */
  limit(hosted: HostedPartition, limit: Offset): Offset {
    // An older image may predate the table.
    if (!hosted.hasUpToDateImage && this.#warehouse.isConfigured()) return offset(0)
    if (!hasTable(this.#deps.metadata.current(), hosted.topicName)) return limit
    const { table } = this.#holdOf(hosted.topicId)
    const written = table && branchOf(table.metadata, 'written')
    return offset(Math.min(limit, written?.positions.get(hosted.partition)?.next ?? 0))
  }

  /** Forgets all other tables, which may be deleted and begin again at lower offsets. */
  keepOnly(topicIds: ReadonlySet<TopicId>): void {
    for (const id of this.#holds.keys()) if (!topicIds.has(id)) this.#holds.delete(id)
  }

  #holdOf(id: TopicId): Hold {
    const { ports, background } = this.#deps
    const hold = this.#holds.getOrInsertComputed(id, () => ({
      table: undefined,
      readAtMs: -Infinity,
    }))
    if (ports.clock.nowMs() - hold.readAtMs < refreshIntervalMs) return hold
    hold.readAtMs = Infinity
    background.spawn('table-hold', async () => {
      try {
        await this.#refresh(id, hold)
      } catch (cause) {
        ports.telemetry.log('warn', 'table-offsets-unknown', {
          topicId: id,
          reason: reasonOf(cause),
        })
      }
      hold.readAtMs = ports.clock.nowMs()
    })
    return hold
  }

  /** A version releases records only once it is marked, so that a warehouse which loses it is detected. */
  async #refresh(id: TopicId, hold: Hold): Promise<void> {
    const { marks } = this.#deps
    const key = storeMarkKey('table', id)
    const mark = marks.get(key)
    const table = await this.#reads.run(async () =>
      (await this.#warehouse.table(id)).current(hold.table),
    )
    const isMarked =
      table !== undefined &&
      !isBehindMark(table.metadata, mark) &&
      (await marks.raise(key, tableMark(table.metadata)))
    hold.table = isMarked ? table : undefined
  }
}
