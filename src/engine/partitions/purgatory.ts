/**
 * Holds the delayed produces and fetches of one broker, up to a limit, like Kafka's DelayedOperationPurgatory. Code
 * that changes a partition calls `checkAndComplete` in the same turn. Timers only expire operations that wait too long.
 *
 * Invariants: a partition's appends complete in offset order, and each operation completes exactly once and is then
 * removed.
 */
import { type TimerWheel } from '../runtime/timer-wheel.ts'
import {
  appendVerdict,
  holdsAppend,
  type AppendVerdict,
  type ParkedAppend,
} from '../../core/replica/delayed.ts'
import { type Clock } from '../ports/clock.ts'
import { type HostedPartition } from './hosted-partition.ts'

/** How a delayed produce ended. `lost` means that this broker cannot determine the outcome, and `late` is a timeout. */
export type AppendEnd = 'done' | 'lost' | 'late'

export interface WaitingAppend extends ParkedAppend {
  /** `committed` waits for the high watermark (`acks=all`), and `durable` for the leader's own disk (`acks=1`). */
  readonly until: 'committed' | 'durable'
  /** `Infinity` for no timeout. */
  readonly deadlineAtMs: number
  readonly onComplete: (end: AppendEnd) => void
}

/** A delayed fetch, or any other operation that is rechecked whenever one of its partitions changes. */
export interface WaitingLook {
  readonly partitions: readonly HostedPartition[]
  readonly deadlineAtMs: number
  readonly signal?: AbortSignal
  /** Called with the partition that changed. Returns true if the operation is complete. */
  readonly look: (hosted: HostedPartition) => boolean
  /** Called at the deadline or on cancellation. */
  readonly late: () => void
}

interface ParkedEntry {
  readonly waiting: WaitingAppend
  isComplete: boolean
  readonly end: (end: AppendEnd) => void
  /** Called after losing leadership. The entry then waits only briefly for the next leader to reveal the outcome. */
  readonly hurry: () => void
}

type LookAgain = (hosted: HostedPartition) => void

interface ParkedRequests {
  readonly committed: ParkedEntry[]
  readonly durable: ParkedEntry[]
  readonly looks: Set<LookAgain>
}

/** How long a former leader waits to learn the outcome of its last appends. */
const unsureMsMax = 1000

export class Purgatory {
  readonly #clock: Clock
  readonly #wheel: TimerWheel
  readonly #countMax: number
  readonly #watchLists = new Map<string, ParkedRequests>()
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
  parkAppend(hosted: HostedPartition, waiting: WaitingAppend): void {
    const end = verdictOf(hosted, waiting)
    if (end === 'done' || end === 'lost') {
      waiting.onComplete(end)
      return
    }
    this.#counts.append += 1
    const late = (): void => {
      entry.end('late')
    }
    const { deadlineAtMs } = waiting
    let timer = deadlineAtMs === Infinity ? undefined : this.#wheel.at(deadlineAtMs, late)
    let isHurried = false
    const entry: ParkedEntry = {
      waiting,
      isComplete: false,
      end: (how) => {
        if (entry.isComplete) return
        entry.isComplete = true
        timer?.cancel()
        this.#counts.append -= 1
        waiting.onComplete(how)
      },
      hurry: () => {
        if (isHurried) return
        isHurried = true
        timer?.cancel()
        const untilMs = Math.min(waiting.deadlineAtMs, this.#clock.nowMs() + unsureMsMax)
        timer = this.#wheel.at(untilMs, () => {
          entry.end('lost')
        })
      },
    }
    insertByEnd(this.#watchListOf(hosted.key)[waiting.until], entry)
    if (end === 'unsure') entry.hurry()
  }

  /** Delays an operation until `tryComplete` returns true. The caller must have checked the condition once. */
  parkLook(waiting: WaitingLook): void {
    if (waiting.signal?.aborted === true) {
      waiting.late()
      return
    }
    this.#counts.look += 1
    const keys = [...new Set(waiting.partitions.map((hosted) => hosted.key))]
    const leave = (): void => {
      this.#counts.look -= 1
      timer.cancel()
      waiting.signal?.removeEventListener('abort', giveUp)
      for (const key of keys) this.#unwatch(key, lookAgain)
    }
    const lookAgain: LookAgain = (hosted) => {
      if (waiting.look(hosted)) leave()
    }
    const giveUp = (): void => {
      leave()
      waiting.late()
    }
    const timer = this.#wheel.at(waiting.deadlineAtMs, giveUp)
    waiting.signal?.addEventListener('abort', giveUp, { once: true })
    for (const key of keys) this.#watchListOf(key).looks.add(lookAgain)
  }

  /** Calls `watcher` whenever the partition changes. Returns a function that unsubscribes. */
  watch(hosted: HostedPartition, look: (hosted: HostedPartition) => void): () => void {
    this.#watchListOf(hosted.key).looks.add(look)
    return () => {
      this.#unwatch(hosted.key, look)
    }
  }

  /** Completes the operations that a change of this partition has unblocked. */
  moved(hosted: HostedPartition): void {
    const list = this.#watchLists.get(hosted.key)
    if (list === undefined) return
    completePrefix(hosted, list.durable)
    completePrefix(hosted, list.committed)
    for (const look of [...list.looks]) look(hosted)
    this.#forgetIfEmpty(hosted.key, list)
  }

  /** Completes all delayed produces of a partition as `lost`, after a write to its log failed. */
  failed(hosted: HostedPartition): void {
    const list = this.#watchLists.get(hosted.key)
    for (const entry of [...(list?.durable ?? []), ...(list?.committed ?? [])]) entry.end('lost')
  }

  #watchListOf(key: string): ParkedRequests {
    let list = this.#watchLists.get(key)
    if (list === undefined) {
      list = { committed: [], durable: [], looks: new Set() }
      this.#watchLists.set(key, list)
    }
    return list
  }

  #unwatch(key: string, look: LookAgain): void {
    const list = this.#watchLists.get(key)
    if (list === undefined) return
    list.looks.delete(look)
    this.#forgetIfEmpty(key, list)
  }

  #forgetIfEmpty(key: string, list: ParkedRequests): void {
    const isEmpty = list.committed.length + list.durable.length + list.looks.size === 0
    if (isEmpty && this.#watchLists.get(key) === list) this.#watchLists.delete(key)
  }
}

/** Keeps entries in offset order. A duplicate waits for an earlier offset than the latest append. */
function insertByEnd(entries: ParkedEntry[], entry: ParkedEntry): void {
  const { endOffset } = entry.waiting
  const before = entries.findLastIndex(({ waiting }) => waiting.endOffset <= endOffset)
  entries.splice(before + 1, 0, entry)
}

/** Entries are in offset order, so the scan stops at the first one that must keep waiting. */
function completePrefix(hosted: HostedPartition, entries: ParkedEntry[]): void {
  let completedCount = 0
  let isUnsure = false
  for (const entry of entries) {
    if (!entry.isComplete) {
      const verdict = verdictOf(hosted, entry.waiting)
      if (verdict === 'wait') break
      if (verdict === 'unsure') {
        isUnsure = true
        entry.hurry()
        continue
      }
      entry.end(verdict)
    }
    completedCount += 1
  }
  if (completedCount === 0) return
  if (!isUnsure) entries.splice(0, completedCount)
  // Avoid spreading the list into one call, because it can exceed the stack size.
  else for (const entry of entries.splice(0)) if (!entry.isComplete) entries.push(entry)
}

function verdictOf(hosted: HostedPartition, waiting: WaitingAppend): AppendVerdict {
  const { state, log } = hosted
  // A dropped partition never changes again, so nothing else would end the wait.
  if (hosted.isDropped()) return 'lost'
  if (waiting.until === 'committed') return appendVerdict(state, log, waiting)
  // A duplicate may wait for records from an epoch before its `leaderEpoch`. A leader never truncates, so they are
  // still there.
  const isLed = state.leader()?.registration().leaderEpoch === waiting.leaderEpoch
  if (!isLed && !holdsAppend(log, waiting)) return 'lost'
  return log.durableOffset() >= waiting.endOffset ? 'done' : 'wait'
}
