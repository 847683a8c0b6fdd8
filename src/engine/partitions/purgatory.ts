/**
 * Produces and fetches that wait for something to happen in a partition. Whoever moves a partition
 * (an append, a follower's fetch, an image) calls `moved` in the same turn, and what can be answered
 * is answered there; timers only end what waited too long. Bounded by count.
 *
 * Invariants: appends of a partition are answered in the order of their offsets; a waiter is
 * settled exactly once and leaves nothing behind.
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

/** How a parked append ended. `lost`: this broker cannot know what becomes of it. */
export type AppendEnd = 'done' | 'lost' | 'late'

/** An append that waits. */
export interface WaitingAppend extends ParkedAppend {
  /** `committed`: for the high watermark; `durable`: for the leader's own disk. */
  readonly until: 'committed' | 'durable'
  /** `Infinity`: as long as it takes. */
  readonly deadlineAtMs: number
  readonly settle: (end: AppendEnd) => void
}

/** A fetch, or anything else that looks at some partitions again whenever one of them moved. */
export interface WaitingLook {
  readonly partitions: readonly HostedPartition[]
  readonly deadlineAtMs: number
  readonly signal?: AbortSignal
  /** Looks at the partition that moved; true when the wait is over. */
  readonly look: (hosted: HostedPartition) => boolean
  /** The deadline passed, or nobody waits any more. */
  readonly late: () => void
}

interface ParkedEntry {
  readonly waiting: WaitingAppend
  isSettled: boolean
  readonly end: (end: AppendEnd) => void
  /** This broker leads no more: waits only a little longer for what the next leader says. */
  readonly hurry: () => void
}

type LookAgain = (hosted: HostedPartition) => void

interface ParkedRequests {
  readonly committed: ParkedEntry[]
  readonly durable: ParkedEntry[]
  readonly looks: Set<LookAgain>
}

/** How long a follower that led waits to learn what became of its last appends. */
const unsureMsMax = 1000

/** Holds the waiting requests of one broker. */
export class Purgatory {
  readonly #clock: Clock
  readonly #wheel: TimerWheel
  readonly #countMax: number
  readonly #places = new Map<string, ParkedRequests>()
  /** Counted apart, so that many waiting fetches do not keep produces out. */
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

  /** False when no more of a kind may wait: new work must be refused before it starts. */
  hasRoom(kind: 'append' | 'look'): boolean {
    return this.#counts[kind] < this.#countMax
  }

  /** Waits for an append; settles at once when there is nothing to wait for. */
  parkAppend(hosted: HostedPartition, waiting: WaitingAppend): void {
    const end = verdictOf(hosted, waiting)
    if (end === 'done' || end === 'lost') {
      waiting.settle(end)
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
      isSettled: false,
      end: (how) => {
        if (entry.isSettled) return
        entry.isSettled = true
        timer?.cancel()
        this.#counts.append -= 1
        waiting.settle(how)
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
    insertByEnd(this.#placeOf(hosted.key)[waiting.until], entry)
    if (end === 'unsure') entry.hurry()
  }

  /** Waits until `look` says it is over; the caller has looked once already. */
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
      for (const key of keys) this.#leavePlace(key, lookAgain)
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
    for (const key of keys) this.#placeOf(key).looks.add(lookAgain)
  }

  /** Calls `look` whenever the partition moved, until what it returns is called. */
  watch(hosted: HostedPartition, look: (hosted: HostedPartition) => void): () => void {
    this.#placeOf(hosted.key).looks.add(look)
    return () => {
      this.#leavePlace(hosted.key, look)
    }
  }

  /** Something moved in a partition: answers whatever can be answered. */
  moved(hosted: HostedPartition): void {
    const place = this.#places.get(hosted.key)
    if (place === undefined) return
    settleFront(hosted, place.durable)
    settleFront(hosted, place.committed)
    for (const look of [...place.looks]) look(hosted)
    this.#forgetIfEmpty(hosted.key, place)
  }

  /** A write of this log failed: nobody can say what became of its appends. */
  failed(hosted: HostedPartition): void {
    const place = this.#places.get(hosted.key)
    for (const entry of [...(place?.durable ?? []), ...(place?.committed ?? [])]) entry.end('lost')
  }

  #placeOf(key: string): ParkedRequests {
    let place = this.#places.get(key)
    if (place === undefined) {
      place = { committed: [], durable: [], looks: new Set() }
      this.#places.set(key, place)
    }
    return place
  }

  #leavePlace(key: string, look: LookAgain): void {
    const place = this.#places.get(key)
    if (place === undefined) return
    place.looks.delete(look)
    this.#forgetIfEmpty(key, place)
  }

  #forgetIfEmpty(key: string, place: ParkedRequests): void {
    const isEmpty = place.committed.length + place.durable.length + place.looks.size === 0
    if (isEmpty && this.#places.get(key) === place) this.#places.delete(key)
  }
}

/** Keeps entries in the order of their offsets: a retry waits for records that are older than the newest. */
function insertByEnd(entries: ParkedEntry[], entry: ParkedEntry): void {
  const { endOffset } = entry.waiting
  const before = entries.findLastIndex(({ waiting }) => waiting.endOffset <= endOffset)
  entries.splice(before + 1, 0, entry)
}

/** Appends wait in the order of their offsets, so the first that must wait ends the walk. */
function settleFront(hosted: HostedPartition, entries: ParkedEntry[]): void {
  let settledCount = 0
  let isUnsure = false
  for (const entry of entries) {
    if (!entry.isSettled) {
      const verdict = verdictOf(hosted, entry.waiting)
      if (verdict === 'wait') break
      if (verdict === 'unsure') {
        isUnsure = true
        entry.hurry()
        continue
      }
      entry.end(verdict)
    }
    settledCount += 1
  }
  if (settledCount === 0) return
  if (!isUnsure) entries.splice(0, settledCount)
  // Not spread into one call: the list can be longer than the stack allows.
  else for (const entry of entries.splice(0)) if (!entry.isSettled) entries.push(entry)
}

function verdictOf(hosted: HostedPartition, waiting: WaitingAppend): AppendVerdict {
  const { state, log } = hosted
  // This broker dropped the partition: nothing moves here any more that would end the wait.
  if (hosted.isDropped()) return 'lost'
  if (waiting.until === 'committed') return appendVerdict(state, log, waiting)
  // A retry may wait for records of an older epoch than it names. While this broker leads, none of them was cut off.
  const isLed = state.leader()?.registration().leaderEpoch === waiting.leaderEpoch
  if (!isLed && !holdsAppend(log, waiting)) return 'lost'
  return log.durableOffset() >= waiting.endOffset ? 'done' : 'wait'
}
