/**
 * Watches the partitions of a consumer's fetch while it waits. A consumer at the tail repeats almost the same fetch
 * hundreds of times a second, so its watch is kept for its next request. The watch then knows which partitions are
 * _idle_: they had nothing to report and have not changed since, and a read skips them.
 *
 * Invariant: a watch only saves work. A request that has nothing to report reads every partition before it expires, and
 * a partition is skipped only if the same request, after its authorization, lists it with the same position.
 */
import { type Offset } from '../../../base/id.ts'
import { type FetchRequest, type PartitionFetch } from '../../../protocol/core/api/fetch.ts'
import { type AbortSource } from '../../../protocol/core/api/request-context.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
} from '../../../cluster/metadata/core/image/image.ts'
import { canCompleteFetch } from '../../partitions/core/delayed-operations.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { isFollowerRead, readLimit, type IdlePartitions } from './fetch-reads.ts'

/** How long a partition stays idle. Not every change is announced, such as that of the log start offset. */
const idleMsMax = 100

/** The state of a partition at the start of its last read. A wait ends when it has changed since. */
interface Seen {
  readonly index: number
  hosted: HostedPartition | undefined
  /** How far the partition was readable, or the fetch offset if that is higher. */
  end: Offset
  /** Set if the records may have to come from the object store. */
  arrivalCount: number | undefined
  /** Set if the partition was read as a follower. A new leader or ISR then ends the wait. */
  followed: { readonly registration: PartitionRegistration | undefined } | undefined
}

export class FetchWatch implements IdlePartitions {
  readonly #deps: BrokerDeps
  #request: FetchRequest
  /** In the order of the request. */
  readonly #seen: readonly Seen[]
  readonly #isIdle: boolean[]
  /** By partition key. Filled by the first wait. */
  readonly #watched = new Map<string, Seen>()
  readonly #unwatch: (() => void)[] = []
  /** The image and the time at which all partitions were last read. */
  #image: MetadataImage | undefined
  #readAllAtMs = -Infinity
  /** Set during a wait. */
  #onEnd: ((isExpired: boolean) => void) | undefined
  #cancelDelay: (() => void) | undefined

  constructor(deps: BrokerDeps, request: FetchRequest) {
    this.#deps = deps
    this.#request = request
    this.#isIdle = request.partitions.map(() => false)
    this.#seen = request.partitions.map(({ fetchOffset }, index) => ({
      index,
      hosted: undefined,
      end: fetchOffset,
      arrivalCount: undefined,
      followed: undefined,
    }))
  }

  get partitionCount(): number {
    return this.#seen.length
  }

  /** Whether every entry is watched. The choice of a replica for a rack also changes with time, so it is never skipped. */
  get canSkip(): boolean {
    return this.#watched.size === this.#seen.length && this.#request.rack === undefined
  }

  get hasFollowerReads(): boolean {
    return this.#seen.some(({ followed }) => followed !== undefined)
  }

  /** Moves on to the consumer's next request. Returns false if that has other partitions, or reads them differently. */
  adopt(request: FetchRequest): boolean {
    const { partitions, isolation, rack } = this.#request
    if (request.partitions.length !== partitions.length) return false
    if (request.isolation !== isolation || request.rack !== rack) return false
    for (let index = 0; index < partitions.length; index++) {
      const entry = request.partitions[index]
      const before = partitions[index]
      if (entry === before) continue
      if (entry === undefined || entry.partition !== before?.partition) return false
      if (entry.topicId !== before.topicId) return false
      if (!isSamePosition(entry, before)) this.#isIdle[index] = false
    }
    this.#request = request
    return true
  }

  /** Call before each read. With `isLast`, the read skips nothing. */
  beginRead(nowMs: number, isLast: boolean): void {
    const { metadata, registrationState } = this.#deps
    const image = metadata.current()
    const isRecent = image === this.#image && nowMs < this.#readAllAtMs + idleMsMax
    if (isRecent && !isLast && registrationState.isServing()) return
    this.#isIdle.fill(false)
    this.#image = image
    this.#readAllAtMs = nowMs
  }

  isIdle(index: number): boolean {
    return this.#isIdle[index] === true
  }

  markIdle(index: number, { fetchOffset }: PartitionFetch): void {
    const seen = this.#seen[index]
    if (seen === undefined || !this.canSkip) return
    this.#isIdle[index] = true
    seen.end = fetchOffset
    seen.arrivalCount = undefined
  }

  /** Captures the partitions in the turn in which a read starts, so that the wait detects what arrives during it. */
  see(): void {
    const request = this.#request
    const { partitions, services } = this.#deps
    const hasStore = services.sole.remoteLog?.hasStore === true
    for (let index = -1; (index = this.#isIdle.indexOf(false, index + 1)) >= 0;) {
      const entry = request.partitions[index]
      const seen = this.#seen[index]
      if (entry === undefined || seen === undefined) continue
      const hosted = partitions.find(entry)
      seen.hosted = hosted
      if (hosted === undefined) continue
      const end = readLimit(hosted, request)
      const hasRecords = entry.fetchOffset < end
      seen.end = hasRecords ? end : entry.fetchOffset
      seen.arrivalCount = hasStore && hasRecords ? hosted.remote()?.arrivalCount : undefined
      seen.followed = isFollowerRead(request, hosted)
        ? { registration: hosted.state.registration() }
        : undefined
    }
  }

  /** Calls `onEnd` once: when a partition has changed since `see`, at the deadline, or on cancellation. */
  wait(
    deadlineAtMs: number,
    signal: AbortSource | undefined,
    onEnd: (isExpired: boolean) => void,
  ): void {
    for (let index = -1; (index = this.#isIdle.indexOf(false, index + 1)) >= 0;)
      if (this.#hasUpdate(this.#seen[index])) {
        onEnd(false)
        return
      }
    if (this.#watched.size < this.#seen.length) this.#watchAll()
    this.#onEnd = onEnd
    this.#cancelDelay = this.#deps.purgatory.delayUntil(deadlineAtMs, signal, this.#expire)
  }

  close(): void {
    for (const unwatch of this.#unwatch) unwatch()
  }

  #watchAll(): void {
    for (const seen of this.#seen) {
      const { hosted } = seen
      if (hosted === undefined) continue
      if (!this.#watched.has(hosted.key))
        this.#unwatch.push(this.#deps.purgatory.watch(hosted, this.#onChange))
      this.#watched.set(hosted.key, seen)
    }
  }

  readonly #onChange = (hosted: HostedPartition): void => {
    const seen = this.#watched.get(hosted.key)
    if (seen === undefined) return
    seen.hosted = hosted
    this.#isIdle[seen.index] = false
    if (this.#cancelDelay === undefined || !this.#hasUpdate(seen)) return
    this.#cancelDelay()
    this.#endWait(false)
  }

  readonly #expire = (): void => {
    this.#endWait(true)
  }

  #endWait(isExpired: boolean): void {
    const onEnd = this.#onEnd
    this.#onEnd = undefined
    this.#cancelDelay = undefined
    onEnd?.(isExpired)
  }

  /** Whether reading the partition again would return something else. */
  #hasUpdate(seen: Seen | undefined): boolean {
    if (seen?.hosted === undefined) return false
    const { hosted, followed, arrivalCount } = seen
    const end = readLimit(hosted, this.#request)
    if (followed !== undefined)
      return (
        end > seen.end ||
        hosted.isDropped() ||
        followed.registration !== hosted.state.registration()
      )
    return (
      canCompleteFetch(hosted.state, seen.end, end) ||
      (arrivalCount !== undefined && arrivalCount !== hosted.remote()?.arrivalCount)
    )
  }
}

function isSamePosition(left: PartitionFetch, right: PartitionFetch): boolean {
  return (
    left.fetchOffset === right.fetchOffset &&
    left.leaderEpoch === right.leaderEpoch &&
    left.knownStartOffset === right.knownStartOffset
  )
}
