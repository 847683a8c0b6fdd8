/**
 * Tiered storage for one replica, as the request handlers see it. The local log holds the records from the local start
 * offset (`log.startOffset()`), and the bucket holds those from the log start offset (`firstOffset()`).
 *
 * Invariant: a leader that has not seen the manifest yet never reports the local start offset as the log start offset.
 * Consumers would be told that their records were deleted, and skip them.
 */
import { offset, type Epoch, type Offset } from '../../../../base/id.ts'
import { EpochHistory, type EpochEnd } from '../../../../protocol/core/record/epoch-history.ts'
import { type Leader } from '../../../../log/partitions/core/leader.ts'
import { retryWindowMs } from '../../../../log/partitions/core/producers/producer-eviction.ts'
import { partitionPrefix } from '../../core/tiered/keys.ts'
import {
  bytesOf,
  endOf,
  notUploaded,
  type StoredObject,
  withStart,
} from '../../core/tiered/manifest.ts'
import { type TierPolicy } from '../../core/tiered/policy.ts'
import { UploadLag } from '../../core/tiered/upload-lag.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import {
  type RemoteQuery,
  type RemoteRead,
  type RemoteRecords,
} from '../../../../log/partitions/remote-records.ts'
import { type TimedLog } from '../../../../log/partitions/timestamp-lookup.ts'
import { ObjectStoreFault, StorageFault } from '../../../../ports/fault.ts'
import { Backoff } from '../../../../runtime/backoff.ts'
import { maxOffset, minOffset } from '../../../../log/storage/log/run.ts'
import { LeadershipLostError, ManifestStore, type UntieredState } from './manifest-store.ts'
import { RemoteReader } from './remote-reader.ts'
import { StoredPartition } from './stored-partition.ts'
import { type TierDeps } from './tier-deps.ts'
import { TierMaintenance } from './tier-maintenance.ts'
import { type SearchedManifest, TieredTimeSearch } from './tiered-time-search.ts'

/** Why the last maintenance run failed, and since when runs have been failing (monotonic clock). */
export interface TierProblem {
  readonly message: string
  readonly sinceMs: number
}

/** Limits how long a request waits for the store, because later requests on a Kafka connection queue behind it. */
const clientWaitMsMax = 10_000
const clientWaitFraction = 0.9
const readProblemTtlMs = 60_000

export class TieredPartition implements RemoteRecords {
  arrivalCount = 0
  readonly #deps: TierDeps
  readonly #hosted: HostedPartition
  readonly #stored: StoredPartition
  readonly #manifests: ManifestStore
  readonly #maintenance: TierMaintenance
  readonly #reader: RemoteReader
  readonly #backoff: Backoff
  #policy: TierPolicy | undefined
  /** Absent unless this replica uploads. */
  #uploadLag: UploadLag | undefined
  #isRunning = false
  #dueAtMs = 0
  /** The leader during the last maintenance run. Undefined on a follower. */
  #leader: Leader | undefined
  #problem: TierProblem | undefined
  /** Whether the problem was reported to a reader since it last occurred. */
  #isProblemReported = false
  /**
   * The last failed read. Maintenance does not notice a missing object, or an outage while there is nothing to upload.
   */
  #readProblem: (TierProblem & { readonly from: Offset; readonly untilMs: number }) | undefined

  constructor(deps: TierDeps, hosted: HostedPartition) {
    const location = { clusterId: deps.clusterId, topicId: hosted.topicId }
    const stored = new StoredPartition(deps.bucket, partitionPrefix(location, hosted.partition))
    const manifests = new ManifestStore(deps, hosted, stored)
    const onLoaded = (): void => {
      this.#wakeReaders()
    }
    this.#deps = deps
    this.#hosted = hosted
    this.#stored = stored
    this.#manifests = manifests
    this.#maintenance = new TierMaintenance({
      ...deps,
      partition: hosted,
      stored,
      manifests,
      onLoaded,
    })
    this.#reader = new RemoteReader(deps, stored, onLoaded)
    const intervalMs = deps.nodeConfig.settings['remote.log.manager.task.interval.ms']
    this.#backoff = new Backoff(
      { initialMs: 100, maxMs: Math.max(100, intervalMs) },
      deps.ports.entropy,
    )
  }

  /** Sets the policy and the generation from the latest metadata image. */
  setPolicy(policy: TierPolicy | undefined, generation: number): void {
    this.#manifests.setGeneration(generation)
    if (policy?.mode !== this.#policy?.mode) this.#dueAtMs = 0
    this.#policy = policy
  }

  /** See `ManifestStore.onEnabled`. */
  onEnabled(before: UntieredState): void {
    this.#manifests.onEnabled(before)
  }

  /** See `ManifestStore.confirm`. */
  async confirm(): Promise<void> {
    await this.#manifests.confirm()
  }

  /** See `ManifestStore.verify`. */
  verify(): void {
    this.#manifests.verify()
  }

  /** True while records below the local start offset are read from the bucket. */
  isInUse(): boolean {
    return this.#policy !== undefined && this.#policy.mode !== 'emptying'
  }

  firstOffset(): Offset {
    const current = this.#manifests.current()
    if (current !== undefined) return current.start
    return minOffset(this.#manifests.cached()?.start ?? offset(0), this.#hosted.log.startOffset())
  }

  /** While the store is unavailable, the manifest that this replica cached as a follower is used. */
  firstOffsetProblem(): string | undefined {
    if (this.#manifests.current() !== undefined || this.#hosted.log.startOffset() === 0)
      return undefined
    this.maintainIfDue()
    const hasCachedManifest = this.#problem !== undefined && this.#manifests.cached() !== undefined
    return hasCachedManifest ? undefined : this.#whyUnknown()
  }

  awaitsProducers(): boolean {
    const { producers, appendTimes, log } = this.#hosted
    if (!producers.awaitsMerge()) return false
    // Every remote record is older than the first local one.
    const remoteByMs = appendTimes.appendedByMs(offset(log.startOffset() + 1))
    if (this.#deps.time.now().wallMs - remoteByMs > retryWindowMs) return false
    if (this.#problem === undefined) this.#dueAtMs = 0
    this.maintainIfDue()
    return true
  }

  objects(): readonly StoredObject[] {
    return this.#manifests.current()?.objects ?? []
  }

  read(query: RemoteQuery): RemoteRead {
    const manifest = this.#manifests.current()
    // A repair also reads records that are local.
    const end = offset(Math.max(this.#hosted.log.startOffset(), query.from + 1))
    if (manifest !== undefined)
      return this.#trackReadProblem(query, this.#reader.read(manifest, end, query))
    this.maintainIfDue()
    const empty = { slices: [], nextOffset: query.from, bytes: 0, aborted: [] }
    if (this.#problem === undefined || this.#isProblemReported) return empty
    this.#isProblemReported = true
    return { ...empty, fault: new ObjectStoreFault(this.#whyUnknown()) }
  }

  times(deadlineAtMs: number): TimedLog {
    return new TieredTimeSearch({
      log: this.#hosted.log,
      stored: this.#stored,
      manifest: () => this.#manifest(),
      download: async (bytes, work) =>
        this.#withDeadline(deadlineAtMs, async (assertInTime) =>
          this.#deps.download(bytes, async () => {
            assertInTime()
            return work()
          }),
        ),
    })
  }

  epochAt(at: Offset): Epoch | undefined {
    return new EpochHistory(this.#manifests.current()?.epochs).epochAt(at)
  }

  endOfEpoch(epoch: Epoch): EpochEnd | undefined {
    const manifest = this.#manifests.current()
    if (manifest === undefined) return undefined
    const { log } = this.#hosted
    const found = new EpochHistory(manifest.epochs).endOffsetFor(epoch, endOf(manifest))
    const { endOffset } = found ?? { endOffset: manifest.start }
    return { epoch: found?.epoch ?? epoch, endOffset: minOffset(endOffset, log.startOffset()) }
  }

  async deleteBefore(start: Offset, deadlineAtMs: number): Promise<string | undefined> {
    const leader = this.#hosted.state.leader()
    try {
      if (leader === undefined) throw new LeadershipLostError()
      const isMarked = await this.#withDeadline(deadlineAtMs, async (assertInTime) =>
        this.#manifests.markStart(
          await this.#manifests.change(leader, (found) => withStart(found, start), assertInTime),
        ),
      )
      return isMarked ? undefined : 'the controller has not recorded the deletion'
    } catch (cause) {
      if (cause instanceof LeadershipLostError) return 'it is no longer led by this broker'
      if (cause instanceof ObjectStoreFault) return cause.message
      throw cause
    } finally {
      this.#maintenance.sweeper.listSoon()
    }
  }

  problem(): TierProblem | undefined {
    if (this.#policy === undefined) return undefined
    const isRecent = this.#deps.ports.clock.nowMs() < (this.#readProblem?.untilMs ?? 0)
    return this.#problem ?? (isRecent ? this.#readProblem : undefined)
  }

  /** Returns the bytes in the bucket and the bytes waiting for upload, or undefined unless this replica leads. */
  sizes(): { readonly storedBytes: number; readonly waitingBytes: number } | undefined {
    const { state, log } = this.#hosted
    if (state.leader() === undefined || !this.isInUse()) return undefined
    const manifest = this.#manifests.current()
    const waiting = manifest === undefined ? log.segments() : notUploaded(manifest, log.segments())
    return { storedBytes: bytesOf(manifest?.objects ?? []), waitingBytes: bytesOf(waiting) }
  }

  /** Samples the upload backlog and returns its age. A new leader measures from its first sample. */
  measureUploadLagMs(): number {
    const { state, log } = this.#hosted
    if (state.leader() === undefined || this.#policy?.mode !== 'copying') {
      this.#uploadLag = undefined
      return 0
    }
    const manifest = this.#manifests.current() ?? this.#manifests.cached()
    const uploadedEnd = maxOffset(manifest ? endOf(manifest) : offset(0), log.startOffset())
    const nowMs = this.#deps.ports.clock.nowMs()
    this.#uploadLag ??= new UploadLag()
    this.#uploadLag.sample(uploadedEnd, state.highWatermark(), nowMs)
    return this.#uploadLag.lagMs(nowMs)
  }

  /** Starts a background maintenance run if one is due. After a leader change, one is due immediately. */
  maintainIfDue(): void {
    const { background, ports, isServing } = this.#deps
    const leader = this.#hosted.state.leader()
    const isDue = leader !== this.#leader || ports.clock.nowMs() >= this.#dueAtMs
    if (this.#isRunning || !isDue || !isServing()) return
    if (leader !== this.#leader) this.#maintenance.sweeper.listSoon()
    this.#leader = leader
    this.#isRunning = true
    background.spawn('object-store', async (signal) => {
      const pauseMs = await this.#maintain(leader, signal)
      this.#dueAtMs = ports.clock.nowMs() + pauseMs
      this.#isRunning = false
    })
  }

  /** Repeats maintenance while more work is immediately due. Returns the delay until the next run. */
  async #maintain(leader: Leader | undefined, signal: AbortSignal): Promise<number> {
    const { nodeConfig, storage } = this.#deps
    try {
      for (let hasMore = true; hasMore && this.#policy !== undefined && !signal.aborted;) {
        if (leader === undefined && this.isInUse()) await this.#maintenance.runAsFollower()
        hasMore =
          leader !== undefined && (await this.#maintenance.runAsLeader(leader, this.#policy))
        this.#problem = undefined
        this.#backoff.reset()
      }
      return nodeConfig.settings['remote.log.manager.task.interval.ms']
    } catch (cause) {
      if (cause instanceof StorageFault) {
        // `not-found` means that records were deleted, or the log was truncated, during the read.
        if (cause.code !== 'not-found') storage.readFailed(this.#hosted, cause)
        if (cause.code === 'corrupt') this.#recordFailure(cause.message)
      } else if (cause instanceof ObjectStoreFault) this.#recordFailure(cause.message)
      else if (!(cause instanceof LeadershipLostError)) throw cause
      this.#maintenance.sweeper.listSoon()
      return this.#backoff.nextMs()
    }
  }

  /**
   * Runs work that a client is waiting for, and rejects shortly before the client's deadline so that the client learns
   * the reason. The work must call `assertInTime` when it leaves its queue. Otherwise client retries would pile up in
   * front of a hanging store.
   */
  async #withDeadline<T>(
    deadlineAtMs: number,
    work: (assertInTime: () => void) => Promise<T>,
  ): Promise<T> {
    const { ports, bucket } = this.#deps
    const timeoutFault = new ObjectStoreFault(`${bucket.url} did not respond in time`)
    const waitMs = Math.min(
      clientWaitMsMax,
      clientWaitFraction * (deadlineAtMs - ports.clock.nowMs()),
    )
    let isLate = false
    return new Promise((resolve, reject) => {
      const timer = ports.clock.after(Math.max(0, waitMs), () => {
        isLate = true
        reject(timeoutFault)
      })
      work(() => {
        if (isLate) throw timeoutFault
      })
        .finally(() => {
          timer.cancel()
        })
        .then(resolve, reject)
    })
  }

  /** Remembers a failed read until that offset is read successfully, or until no read has failed for a while. */
  #trackReadProblem({ from }: RemoteQuery, read: RemoteRead): RemoteRead {
    const known = this.#readProblem
    if (read.fault !== undefined) {
      const nowMs = this.#deps.ports.clock.nowMs()
      const sinceMs = known !== undefined && nowMs < known.untilMs ? known.sinceMs : nowMs
      const untilMs = nowMs + readProblemTtlMs
      this.#readProblem = { message: read.fault.message, sinceMs, from, untilMs }
    } else if (known !== undefined && from <= known.from && known.from < read.nextOffset)
      this.#readProblem = undefined
    return read
  }

  #recordFailure(message: string): void {
    this.#problem = { message, sinceMs: this.#problem?.sinceMs ?? this.#deps.ports.clock.nowMs() }
    this.#isProblemReported = false
    this.#wakeReaders()
  }

  #wakeReaders(): void {
    this.arrivalCount += 1
    this.#deps.onPartitionChanged(this.#hosted)
  }

  #manifest(): SearchedManifest {
    const manifest = this.#manifests.current()
    if (manifest !== undefined) return manifest
    if (this.#hosted.log.startOffset() === 0) return { start: offset(0), objects: [] }
    this.maintainIfDue()
    throw new ObjectStoreFault(this.#whyUnknown())
  }

  #whyUnknown(): string {
    return this.#problem?.message ?? 'its manifest is being read from the object store'
  }
}
