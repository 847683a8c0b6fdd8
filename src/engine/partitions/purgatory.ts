/**
 * Holds the delayed produces and fetches of one broker, up to a limit, like Kafka's DelayedOperationPurgatory. Code
 * that changes a partition calls `checkAndComplete` in the same turn. Timers only expire operations that wait too long.
 *
 * Invariants: a partition's appends complete in offset order, and each operation completes exactly once and is then
 * removed.
 */
import { type TimerWheel } from '../runtime/timer-wheel.ts'
import {
  appendStatus,
  containsAppend,
  type AppendStatus,
  type DelayedAppend,
} from '../../core/replica/delayed-operations.ts'
import { type Clock } from '../ports/clock.ts'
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
  readonly signal?: AbortSignal
  /** Called with the partition that changed. Returns true if the operation is complete. */
  readonly tryComplete: (hosted: HostedPartition) => boolean
  /** Called at the deadline or on cancellation. */
  readonly onExpiration: () => void
}

interface ProduceEntry {
  readonly operation: DelayedProduce
  isComplete: boolean
  readonly complete: (outcome: AppendOutcome) => void
  /** Called after losing leadership. The entry then waits only briefly for the next leader to reveal the outcome. */
  readonly shortenDeadline: () => void
}

type Watcher = (hosted: HostedPartition) => void

interface WatchList {
  readonly committed: ProduceEntry[]
  readonly durable: ProduceEntry[]
  readonly watchers: Set<Watcher>
}

/** How long a former leader waits to learn the outcome of its last appends. */
const unsureMsMax = 1000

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
    const expire = (): void => {
      entry.complete('late')
    }
    const { deadlineAtMs } = operation
    let timer = deadlineAtMs === Infinity ? undefined : this.#wheel.at(deadlineAtMs, expire)
    let isShortened = false
    const entry: ProduceEntry = {
      operation,
      isComplete: false,
      complete: (outcome) => {
        if (entry.isComplete) return
        entry.isComplete = true
        timer?.cancel()
        this.#counts.append -= 1
        operation.onComplete(outcome)
      },
      shortenDeadline: () => {
        if (isShortened) return
        isShortened = true
        timer?.cancel()
        const untilMs = Math.min(operation.deadlineAtMs, this.#clock.nowMs() + unsureMsMax)
        timer = this.#wheel.at(untilMs, () => {
          entry.complete('lost')
        })
      },
    }
    insertByEnd(this.#watchListOf(hosted.key)[operation.until], entry)
    if (outcome === 'unsure') entry.shortenDeadline()
  }

  /** Delays an operation until `tryComplete` returns true. The caller must have checked the condition once. */
  delay(operation: DelayedOperation): void {
    if (operation.signal?.aborted === true) {
      operation.onExpiration()
      return
    }
    this.#counts.look += 1
    const keys = [...new Set(operation.partitions.map((hosted) => hosted.key))]
    const remove = (): void => {
      this.#counts.look -= 1
      timer.cancel()
      operation.signal?.removeEventListener('abort', expire)
      for (const key of keys) this.#unwatch(key, watcher)
    }
    const watcher: Watcher = (hosted) => {
      if (operation.tryComplete(hosted)) remove()
    }
    const expire = (): void => {
      remove()
      operation.onExpiration()
    }
    const timer = this.#wheel.at(operation.deadlineAtMs, expire)
    operation.signal?.addEventListener('abort', expire, { once: true })
    for (const key of keys) this.#watchListOf(key).watchers.add(watcher)
  }

  /** Calls `watcher` whenever the partition changes. Returns a function that unsubscribes. */
  watch(hosted: HostedPartition, watcher: (hosted: HostedPartition) => void): () => void {
    this.#watchListOf(hosted.key).watchers.add(watcher)
    return () => {
      this.#unwatch(hosted.key, watcher)
    }
  }

  /** Completes the operations that a change of this partition has unblocked. */
  checkAndComplete(hosted: HostedPartition): void {
    const list = this.#watchLists.get(hosted.key)
    if (list === undefined) return
    completePrefix(hosted, list.durable)
    completePrefix(hosted, list.committed)
    for (const watcher of [...list.watchers]) watcher(hosted)
    this.#forgetIfEmpty(hosted.key, list)
  }

  /** Completes all delayed produces of a partition as `lost`, after a write to its log failed. */
  failed(hosted: HostedPartition): void {
    const list = this.#watchLists.get(hosted.key)
    for (const entry of [...(list?.durable ?? []), ...(list?.committed ?? [])])
      entry.complete('lost')
  }

  #watchListOf(key: string): WatchList {
    let list = this.#watchLists.get(key)
    if (list === undefined) {
      list = { committed: [], durable: [], watchers: new Set() }
      this.#watchLists.set(key, list)
    }
    return list
  }

  #unwatch(key: string, watcher: Watcher): void {
    const list = this.#watchLists.get(key)
    if (list === undefined) return
    list.watchers.delete(watcher)
    this.#forgetIfEmpty(key, list)
  }

  #forgetIfEmpty(key: string, list: WatchList): void {
    const isEmpty = list.committed.length + list.durable.length + list.watchers.size === 0
    if (isEmpty && this.#watchLists.get(key) === list) this.#watchLists.delete(key)
  }
}

/** Keeps entries in offset order. A duplicate waits for an earlier offset than the latest append. */
function insertByEnd(entries: ProduceEntry[], entry: ProduceEntry): void {
  const { endOffset } = entry.operation
  const before = entries.findLastIndex(({ operation }) => operation.endOffset <= endOffset)
  entries.splice(before + 1, 0, entry)
}

/** Entries are in offset order, so the scan stops at the first one that must keep waiting. */
function completePrefix(hosted: HostedPartition, entries: ProduceEntry[]): void {
  let completedCount = 0
  let isUnsure = false
  for (const entry of entries) {
    if (!entry.isComplete) {
      const status = statusOf(hosted, entry.operation)
      if (status === 'wait') break
      if (status === 'unsure') {
        isUnsure = true
        entry.shortenDeadline()
        continue
      }
      entry.complete(status)
    }
    completedCount += 1
  }
  if (completedCount === 0) return
  if (!isUnsure) entries.splice(0, completedCount)
  // Avoid spreading the list into one call, because it can exceed the stack size.
  else for (const entry of entries.splice(0)) if (!entry.isComplete) entries.push(entry)
}

function statusOf(hosted: HostedPartition, operation: DelayedProduce): AppendStatus {
  const { state, log } = hosted
  // A dropped partition never changes again, so nothing else would end the wait.
  if (hosted.isDropped()) return 'lost'
  if (operation.until === 'committed') return appendStatus(state, log, operation)
  // A duplicate may wait for records from an epoch before its `leaderEpoch`. A leader never truncates, so they are
  // still there.
  const isLed = state.leader()?.registration().leaderEpoch === operation.leaderEpoch
  if (!isLed && !containsAppend(log, operation)) return 'lost'
  return log.durableOffset() >= operation.endOffset ? 'done' : 'wait'
}
