/**
 * Lists the restore points and tiered topics in this node's object store, with the node's own credentials. A listing reads
 * one manifest per partition, so all callers share it. The caller of `recent` must filter the result by ACLs.
 */
import { commandLine } from '../../../base/command-line.ts'
import { type BackupsView } from '../endpoints.ts'
import { HttpError } from '../../../protocol/http/routes.ts'
import { BackupReader } from '../restore/backup-reader.ts'
import { describeUnreadable } from '../restore/choose-backups.ts'
import { listSeries } from '../restore/point-reader.ts'
import { type ObjectStore } from '../ports.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { Bucket, briefBudgetMs } from '../broker/tiered/bucket.ts'
import {
  type BackupSummary,
  describeLoss,
  remarksOf,
  summarizeBackup,
} from '../admin/backup-summary.ts'
import { type PointSummaries, summarizePoints } from '../admin/restore-point-status.ts'
import { type WebContext } from '../../../app/web/cluster-access.ts'

/** A listing is reused for this long, or for ten times its duration. */
const freshMsMin = 10_000
const freshnessFactor = 10
const storeTimeoutMs = 5000
const listingMsMax = 60_000

interface Listing extends Pick<BackupsView, 'url' | 'listedAtMs' | 'backups'> {
  /** An `ObjectStoreFault` here does not hide the tiered topics. */
  readonly restorePoints: PointSummaries | ObjectStoreFault
  readonly problems: readonly {
    readonly clusterId: string
    readonly name?: string
    readonly message: string
  }[]
}

export class BackupLister {
  readonly #shared: WebContext
  readonly #closed = new AbortController()
  #store: ObjectStore | undefined
  #listing: Promise<Listing> | undefined
  #freshUntilMs = -Infinity

  constructor(shared: WebContext) {
    this.#shared = shared
  }

  /** Rejects with `HttpError` if the store cannot be listed. A failure is reused like a listing. */
  async recent(): Promise<Listing> {
    const { clock } = this.#shared.started.ports
    const startMs = clock.nowMs()
    if (this.#listing !== undefined && startMs < this.#freshUntilMs) return this.#listing
    this.#freshUntilMs = Infinity
    let freshMs = freshMsMin
    this.#listing = this.#list()
      .then((listing) => {
        freshMs = Math.max(freshMsMin, (clock.nowMs() - startMs) * freshnessFactor)
        return listing
      })
      .catch((cause: unknown) => {
        if (!(cause instanceof ObjectStoreFault)) throw cause
        const message = `Cannot list the backups: ${cause.message}`
        throw new HttpError(503, 'OBJECT_STORE_UNAVAILABLE', message)
      })
      .finally(() => {
        this.#freshUntilMs = clock.nowMs() + freshMs
      })
    return this.#listing
  }

  async close(): Promise<void> {
    this.#closed.abort()
    return Promise.resolve()
  }

  async #list(): Promise<Listing> {
    const { settings, ports } = this.#shared.started
    const { clock, entropy } = ports
    const url = settings['remote.log.storage.url']
    const listedAtMs = clock.wallMs()
    if (url !== '') this.#store ??= await ports.openObjectStore?.(settings)
    if (this.#store === undefined) {
      const restorePoints = { points: [], problems: [] }
      return { url: '', listedAtMs, backups: [], problems: [], restorePoints }
    }
    const signal = AbortSignal.any([this.#closed.signal, AbortSignal.timeout(listingMsMax)])
    const limits = { timeoutMs: storeTimeoutMs, retryBudgetMs: briefBudgetMs }
    const bucket = new Bucket({ store: this.#store, clock, entropy, signal, ...limits })
    const reader = new BackupReader(bucket)
    const { topics, unreadable } = await reader.list()
    const problems = [
      ...unreadable.map((one) => ({ ...one, message: describeUnreadable(one) })),
      ...topics.flatMap(({ clusterId, spec: { name }, damaged }) =>
        damaged.map((loss) => ({ clusterId, name, message: describeLoss(name, loss) })),
      ),
    ]
    const backups = topics.map((backup) => this.#viewOf(summarizeBackup(backup)))
    const restorePoints = await listSeries(bucket)
      .then(async (found) => summarizePoints(found, 'newest'))
      .catch((cause: unknown) => {
        if (cause instanceof ObjectStoreFault) return cause
        throw cause
      })
    return { url, listedAtMs, backups, problems, restorePoints }
  }

  #viewOf(row: BackupSummary): BackupsView['backups'][number] {
    const { name, id, clusterId, partitions, bytes, uploadedAtMs, newestRecordAtMs } = row
    const { settings } = this.#shared.started
    const [endpoint, region] = [
      settings['remote.log.storage.endpoint'],
      settings['remote.log.storage.region'],
    ]
    return {
      name,
      id,
      clusterId,
      partitionCount: partitions.length,
      offsetCount: partitions.reduce((sum, { start, end }) => sum + end - start, 0),
      bytes,
      uploadedAtMs,
      newestRecordAtMs,
      deletedAtMs: row.deletedAtMs,
      remarks: remarksOf(row),
      command: commandLine('backup restore', [id], {
        store: settings['remote.log.storage.url'],
        endpoint: endpoint !== '' && endpoint,
        region: region !== '' && region,
        as: row.deletedAtMs === null && `${name}-restored`,
      }),
    }
  }
}
