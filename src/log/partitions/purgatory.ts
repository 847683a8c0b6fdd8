/**
 * Holds the delayed produces and fetches of one broker, up to a limit, like Kafka's DelayedOperationPurgatory. Code
 * that changes a partition calls `checkAndComplete` in the same turn. Timers only expire operations that wait too long,
 * and the produces of one partition share a timer.
 *
 * Invariants: a partition's appends complete in offset order, and each operation completes exactly once and is then
 * removed.
 */
import { type TimerWheel, DeadlineTimer } from '../../runtime/timer-wheel.ts'
import {
  appendStatus,
  containsAppend,
  type AppendStatus,
  type DelayedAppend,
} from './core/delayed-operations.ts'
import { type AbortSource } from '../../protocol/core/api/request-context.ts'
import { type Clock } from '../../ports/clock.ts'
import { type HostedPartition } from './hosted-partition.ts'

/** How a delayed produce ended. `lost` means that this broker cannot determine the outcome, and `late` is a timeout. */
export type AppendOutcome = 'done' | 'lost' | 'late'

export interface DelayedProduce extends DelayedAppend {
  /** `committed` waits for the high watermark (`acks=all`), and `durable` for the leader's own disk (`acks=1`). */
  readonly until: 'committed' | 'durable'
  /** `Infinity` for no timeout. */
  readonly deadlineAtMs: number
  readonly onComplete: (outcome: AppendOutcome) => void
}

/** A delayed fetch, or any other operation that is rechecked whenever one of its partitions changes. */
export interface DelayedOperation {
  readonly partitions: readonly HostedPartition[]
  readonly deadlineAtMs: number
  readonly signal?: AbortSource | undefined
  /** Called with the partition that changed. Returns true if the operation is complete. */
  readonly tryComplete: (hosted: HostedPartition) => boolean
  /** Called at the deadline or on cancellation. */
  readonly onExpiration: () => void
}

interface ProduceEntry {
  readonly operation: DelayedProduce
  deadlineAtMs: number
  /** The outcome at the deadline. It is `lost` once this broker no longer leads the partition. */
  expiry: AppendOutcome
  isComplete: boolean
}

type Watcher = (hosted: HostedPartition) => void

interface WatchList {
  readonly committed: ProduceEntry[]
  readonly durable: ProduceEntry[]
  readonly watchers: Set<Watcher>
  /** A copy of `watchers` to iterate over, because they may unsubscribe. Undefined after a change. */
  snapshot: readonly Watcher[] | undefined
  /** Due no later than the earliest deadline of the produces. While it is set, the list is kept even if it is empty. */
  readonly timer: DeadlineTimer
}

/** How long a former leader waits to learn the outcome of its last appends. */
const unsureMsMax = 1000
/** Rounding up to a slot could double a shorter wait. A Kafka consumer that seeks must wait for its fetch to expire. */
const exactWaitMsMax = 50

export class Purgatory {
  readonly #clock: Clock
  readonly #wheel: TimerWheel
  readonly #countMax: number
  readonly #watchLists = new Map<string, WatchList>()
  /** Counted separately, so that many delayed fetches cannot block produces. */
  readonly #counts = { append: 0, look: 0 }

  constructor(options: {
    readonly clock: Clock
    readonly wheel: TimerWheel
    readonly countMax: number
  }) {
    this.#clock = options.clock
    this.#wheel = options.wheel
    this.#countMax = options.countMax
  }

  /** False at the limit for this kind of operation. Callers must check it before starting any work. */
  hasCapacity(kind: 'append' | 'look'): boolean {
    return this.#counts[kind] < this.#countMax
  }

  /** Delays a produce, or completes it immediately if its outcome is already known. */
  delayProduce(hosted: HostedPartition, operation: DelayedProduce): void {
    const outcome = statusOf(hosted, operation)
    if (outcome === 'done' || outcome === 'lost') {
      operation.onComplete(outcome)
      return
    }
    this.#counts.append += 1
    const { deadlineAtMs } = operation
    const entry: ProduceEntry = { operation, deadlineAtMs, expiry: 'late', isComplete: false }
    const list = this.#watchListOf(hosted.key)
    insertByEnd(list[operation.until], entry)
    if (outcome === 'unsure') this.#shortenDeadline(list, entry)
    else if (deadlineAtMs < list.timer.deadlineAtMs) list.timer.set(deadlineAtMs)
  }

  /** Delays an operation until `tryComplete` returns true. The caller must have checked the condition once. */
  delay(operation: DelayedOperation): void {
    const { partitions, deadlineAtMs, signal } = operation
    const unwatch = (): void => {
      for (const { key } of partitions) this.#unwatch(key, watcher)
    }
    const watcher: Watcher = (hosted) => {
      if (!operation.tryComplete(hosted)) return
      cancel?.()
      unwatch()
    }
    const cancel = this.delayUntil(deadlineAtMs, signal, () => {
      unwatch()
      operation.onExpiration()
    })
    if (cancel !== undefined) for (const { key } of partitions) this.#watch(key, watcher)
  }

  /**
   * Counts a delayed operation that watches its partitions itself. Returns a function that completes it, or undefined
   * if it has expired already.
   */
  delayUntil(
    deadlineAtMs: number,
    signal: AbortSource | undefined,
    onExpiration: () => void,
  ): (() => void) | undefined {
    if (signal?.aborted === true) {
      onExpiration()
      return undefined
    }
    this.#counts.look += 1
    const remove = (): void => {
      this.#counts.look -= 1
      timer.cancel()
      signal?.removeEventListener('abort', expire)
    }
    const expire = (): void => {
      remove()
      onExpiration()
    }
    const timer =
      deadlineAtMs - this.#clock.nowMs() < exactWaitMsMax
        ? this.#wheel.exactlyAt(deadlineAtMs, expire)
        : this.#wheel.at(deadlineAtMs, expire)
    signal?.addEventListener('abort', expire)
    return remove
  }

  /** Calls `watcher` whenever the partition changes. Returns a function that unsubscribes. */
  watch(hosted: HostedPartition, watcher: (hosted: HostedPartition) => void): () => void {
    this.#watch(hosted.key, watcher)
    return () => {
      this.#unwatch(hosted.key, watcher)
    }
  }

  /** Completes the operations that a change of this partition has unblocked. */
  checkAndComplete(hosted: HostedPartition): void {
    const list = this.#watchLists.get(hosted.key)
    if (list === undefined) return
    if (list.durable.length > 0) this.#completePrefix(hosted, list, list.durable)
    if (list.committed.length > 0) this.#completePrefix(hosted, list, list.committed)
    if (list.watchers.size > 0)
      for (const watcher of (list.snapshot ??= [...list.watchers])) watcher(hosted)
    this.#forgetIfEmpty(hosted.key, list)
  }

  /** Completes all delayed produces of a partition as `lost`, after a write to its log failed. */
  failed(hosted: HostedPartition): void {
    const list = this.#watchLists.get(hosted.key)
    for (const entry of [...(list?.durable ?? []), ...(list?.committed ?? [])])
      this.#complete(entry, 'lost')
  }

  /** Entries are in offset order, so the scan stops at the first one that must keep waiting. */
  #completePrefix(hosted: HostedPartition, list: WatchList, entries: ProduceEntry[]): void {
    let completedCount = 0
    let isUnsure = false
    for (const entry of entries) {
      const status = entry.isComplete ? 'done' : statusOf(hosted, entry.operation)
      if (status === 'wait') break
      if (status === 'unsure') {
        isUnsure = true
        this.#shortenDeadline(list, entry)
        continue
      }
      this.#complete(entry, status)
      completedCount += 1
    }
    if (completedCount === 0) return
    if (isUnsure) removeComplete(entries)
    else entries.splice(0, completedCount)
  }

  #complete(entry: ProduceEntry, outcome: AppendOutcome): void {
    if (entry.isComplete) return
    entry.isComplete = true
    this.#counts.append -= 1
    entry.operation.onComplete(outcome)
  }

  /** After losing leadership, an entry waits only briefly for the next leader to reveal the outcome. */
  #shortenDeadline({ timer }: WatchList, entry: ProduceEntry): void {
    if (entry.expiry === 'lost') return
    entry.expiry = 'lost'
    entry.deadlineAtMs = Math.min(entry.deadlineAtMs, this.#clock.nowMs() + unsureMsMax)
    timer.set(Math.min(timer.deadlineAtMs, entry.deadlineAtMs))
  }

  /** Completes the produces whose deadline has passed, and sets the timer for the others. */
  #expireProduces(key: string, list: WatchList): void {
    const nowMs = this.#clock.nowMs()
    const { durable, committed, timer } = list
    let nextAtMs = Infinity
    for (const entry of [...durable, ...committed])
      if (entry.deadlineAtMs <= nowMs) this.#complete(entry, entry.expiry)
      else if (!entry.isComplete) nextAtMs = Math.min(nextAtMs, entry.deadlineAtMs)
    removeComplete(durable)
    removeComplete(committed)
    timer.set(Math.min(timer.deadlineAtMs, nextAtMs))
    this.#forgetIfEmpty(key, list)
  }

  #watchListOf(key: string): WatchList {
    const known = this.#watchLists.get(key)
    if (known !== undefined) return known
    const timer = new DeadlineTimer(this.#wheel, () => {
      this.#expireProduces(key, list)
    })
    const list: WatchList = {
      committed: [],
      durable: [],
      watchers: new Set(),
      snapshot: undefined,
      timer,
    }
    this.#watchLists.set(key, list)
    return list
  }

  #watch(key: string, watcher: Watcher): void {
    const list = this.#watchListOf(key)
    list.watchers.add(watcher)
    list.snapshot = undefined
  }

  #unwatch(key: string, watcher: Watcher): void {
    const list = this.#watchLists.get(key)
    if (list === undefined) return
    list.watchers.delete(watcher)
    list.snapshot = undefined
    this.#forgetIfEmpty(key, list)
  }

  #forgetIfEmpty(key: string, list: WatchList): void {
    if (list.timer.deadlineAtMs !== Infinity) return
    const isEmpty = list.committed.length + list.durable.length + list.watchers.size === 0
    if (isEmpty && this.#watchLists.get(key) === list) this.#watchLists.delete(key)
  }
}

/** Keeps entries in offset order. A duplicate waits for an earlier offset than the latest append. */
function insertByEnd(entries: ProduceEntry[], entry: ProduceEntry): void {
  const { endOffset } = entry.operation
  let at = entries.length
  while (at > 0 && (entries[at - 1]?.operation.endOffset ?? -1) > endOffset) at -= 1
  if (at === entries.length) entries.push(entry)
  else entries.splice(at, 0, entry)
}

function removeComplete(entries: ProduceEntry[]): void {
  // Avoid spreading the list into one call, because it can exceed the stack size.
  for (const entry of entries.splice(0)) if (!entry.isComplete) entries.push(entry)
}

/** Whether another replica may lead, and so may truncate records that are only on this broker's disk. */
function mayBeReplaced({ state }: HostedPartition): boolean {
  return state.leader()?.isTransferringLeadership() ?? state.registration()?.replicas.length !== 1
}

function statusOf(hosted: HostedPartition, operation: DelayedProduce): AppendStatus {
  const { state, log } = hosted
  // A dropped partition never changes again, so nothing else would end the wait.
  if (hosted.isDropped()) return 'lost'
  if (operation.until === 'committed' || mayBeReplaced(hosted))
    return appendStatus(state, log, operation)
  // A duplicate may wait for records from an epoch before its `leaderEpoch`. A leader never truncates, so they are
  // still there.
  const isLed = state.leader()?.registration().leaderEpoch === operation.leaderEpoch
  if (!isLed && !containsAppend(log, operation)) return 'lost'
  return log.durableOffset() >= operation.endOffset ? 'done' : 'wait'
}
