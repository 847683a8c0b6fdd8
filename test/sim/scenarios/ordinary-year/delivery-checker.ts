/**
 * Checks that each acknowledged record or job of the `ordinary-year` scenario reaches each of its readers. It knows only
 * what an application knows: acknowledgements, handler calls, the results of reads, and thrown errors. It reads no log
 * line and no state of a node, so a warning excuses nothing.
 */
import { present } from '../../../../src/base/assert.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'

/** The documented default of `retention.ms`. */
export const retentionMs = 7 * 86_400_000
/** How long work may be due while its reader and the cluster run. It covers a session timeout and a few slow handlers. */
export const lateMs = 180_000

/** A consumer group, or the workers of a queue. */
export interface Reader {
  readonly name: string
  /** The topic or queue that it reads. */
  readonly source: string
  readonly attempts: number
  readonly backoff: { readonly initialMs: number; readonly maxMs: number }
  /** A failure also repeats the other handlers of its transaction. */
  readonly isTransactional?: boolean
  /** The reader stops at a failed record, instead of dead-lettering it. */
  readonly stopsOnFailure?: boolean
}

/** A record or job, before it is sent. */
export interface Write {
  readonly id: string
  readonly source: string
  /** What a handler must receive. */
  readonly text: string
  /** Default: now. */
  readonly dueAtMs?: number
  /** The key in an ordered queue. */
  readonly orderKey?: string
  readonly uniqueId?: string
}

/** Where a record is in a topic with retention. Jobs have none, because nothing excuses their deletion. */
interface Position {
  readonly partition: number
  readonly offset: number
}

/** Includes both ends. */
interface OffsetRange {
  readonly partition: number
  readonly from: number
  readonly to: number
}

/** `unknown` until the call ends, and afterwards if its error says so. */
type WriteOutcome = 'acknowledged' | 'unknown' | 'absent'

interface TrackedWrite extends Write {
  readonly sentAtMs: number
  outcome: WriteOutcome
  position?: Position
}

/** What one reader owes to one write. */
interface Delivery {
  readonly write: TrackedWrite
  readonly reader: TrackedReader
  /** `dead` is a claim until a list of dead letters confirms it. `excused` needs an error that names the record. */
  state: 'waiting' | 'started' | 'handled' | 'dead' | 'excused'
  /** The latest time of the next attempt. */
  dueAtMs: number
  startedAtMs: number
  /** The longest wait after the last failure. */
  backoffMs: number
  /** Runs since the last event that may repeat a handler. */
  runCount: number
  failureCount: number
  /** A retried dead letter goes to the end of its key. */
  isRetried: boolean
  wasKilled: boolean
}

interface TrackedReader extends Reader {
  readonly deliveries: Map<string, Delivery>
  /** Infinity while it is stopped. */
  runningSinceMs: number
}

export class DeliveryChecker {
  readonly #report: (violation: Violation) => void
  readonly #nowMs: () => number
  readonly #writes = new Map<string, TrackedWrite>()
  readonly #readers = new Map<string, TrackedReader>()
  /** The deliveries that need another attempt. */
  readonly #pending = new Set<Delivery>()
  #clusterSinceMs = 0
  #clusterStoppedAtMs = 0

  constructor(nowMs: () => number, report: (violation: Violation) => void) {
    this.#report = report
    this.#nowMs = nowMs
  }

  /** A new reader owes every record that retention must still keep, and all later ones. */
  addReader(given: Reader): void {
    const reader = { ...given, deliveries: new Map(), runningSinceMs: Infinity }
    this.#readers.set(reader.name, reader)
    for (const write of this.#writes.values())
      if (write.source === reader.source && !this.#mayHaveExpired(write, lateMs))
        this.#owe(reader, write)
  }

  /** The reader has started, or has stopped with all its instances. */
  setRunning(name: string, isRunning: boolean): void {
    const reader = this.#reader(name)
    reader.runningSinceMs = isRunning ? this.#nowMs() : Infinity
    this.allowRepeats(name)
  }

  setClusterRunning(isRunning: boolean): void {
    const nowMs = this.#nowMs()
    this.#clusterSinceMs = isRunning ? nowMs : Infinity
    this.allowRepeats()
    if (!isRunning) {
      this.#clusterStoppedAtMs = nowMs
      return
    }
    // A backoff begins when the cluster stores it, which the stop may have prevented.
    for (const delivery of this.#pending)
      if (delivery.startedAtMs > this.#clusterStoppedAtMs - lateMs)
        delivery.dueAtMs = Math.max(delivery.dueAtMs, nowMs + delivery.backoffMs)
  }

  /** A worker's process was killed. That uses an attempt of each job that it may have held, perhaps the last. */
  workerKilled(name: string): void {
    for (const delivery of this.#reader(name).deliveries.values()) {
      const isDue = this.#pending.has(delivery) && delivery.dueAtMs <= this.#nowMs()
      if (isDue || delivery.startedAtMs > this.#nowMs() - lateMs) delivery.wasKilled = true
    }
  }

  /** Something happened after which handlers may run again: those of one reader, or of all. */
  allowRepeats(name?: string): void {
    for (const reader of name === undefined ? this.#readers.values() : [this.#reader(name)])
      for (const delivery of reader.deliveries.values()) delivery.runCount = 0
  }

  sending(given: Write): void {
    const write: TrackedWrite = { ...given, sentAtMs: this.#nowMs(), outcome: 'unknown' }
    this.#writes.set(write.id, write)
    for (const reader of this.#readers.values())
      if (reader.source === write.source) this.#owe(reader, write)
  }

  acknowledged(id: string, position?: Position): void {
    const write = this.#write(id)
    write.outcome = 'acknowledged'
    if (position !== undefined) write.position = position
    const holder = this.#holdersOf(write).find((other) => this.#pending.has(other))
    if (holder !== undefined)
      this.#violate('unique', `${id} was accepted while ${holder.write.id} had its uniqueId`)
  }

  /** The write was rejected or aborted. */
  absent(id: string): void {
    const write = this.#write(id)
    write.outcome = 'absent'
    for (const { deliveries } of this.#readers.values()) {
      const delivery = deliveries.get(id)
      if (delivery === undefined) continue
      this.#pending.delete(delivery)
      if (delivery.startedAtMs > -Infinity) this.#phantom(delivery.reader, id)
    }
  }

  /** `add` discarded the job as a duplicate. */
  duplicate(id: string): void {
    this.absent(id)
    const write = this.#write(id)
    // A job runs until the cluster stores its completion, which a stop of the cluster postpones until the restart.
    const hasJustRestarted = write.sentAtMs < this.#clusterSinceMs + lateMs
    const sinceMs = Math.min(write.sentAtMs, hasJustRestarted ? this.#clusterStoppedAtMs : Infinity)
    const isTaken = (other: Delivery): boolean =>
      this.#pending.has(other) || other.startedAtMs > sinceMs - lateMs
    if (!this.#holdersOf(write).some(isTaken))
      this.#violate('unique', `${id} was discarded, although no unfinished job had its uniqueId`)
  }

  handlerStarted(name: string, id: string, text: string): void {
    const reader = this.#reader(name)
    const write = this.#writes.get(id)
    if (write?.source !== reader.source || write.outcome === 'absent') {
      this.#phantom(reader, id)
      return
    }
    if (text !== write.text) this.#violate('changed', `${name} got ${text} for ${write.text}`)
    if (this.#nowMs() < (write.dueAtMs ?? 0))
      this.#violate('early', `${name} got ${id} before it was due`)
    const delivery = reader.deliveries.get(id) ?? this.#owe(reader, write)
    if (delivery.state === 'waiting') {
      this.#checkOrder(delivery)
      delivery.state = 'started'
    }
    delivery.startedAtMs = this.#nowMs()
  }

  /** `failedAttempt` is the number of the attempt, if the handler threw. */
  handlerEnded(name: string, id: string, failedAttempt?: number): void {
    const reader = this.#reader(name)
    const delivery = reader.deliveries.get(id)
    if (delivery === undefined) return
    if (failedAttempt !== undefined || reader.isTransactional !== true) this.#countRun(delivery)
    if (failedAttempt !== undefined) delivery.failureCount += 1
    if (delivery.state === 'handled' && reader.isTransactional !== true) return
    if (failedAttempt === undefined) this.#settle(delivery, 'handled')
    else if (failedAttempt >= reader.attempts && reader.stopsOnFailure !== true)
      this.#settle(delivery, 'dead')
    else {
      const { initialMs, maxMs } = reader.backoff
      delivery.backoffMs = Math.min(maxMs, initialMs * 2 ** (failedAttempt - 1))
      this.#expect(delivery, 'started', this.#nowMs() + delivery.backoffMs)
    }
  }

  /** A reader's call threw. Returns the partitions of its source in which the message names deleted offsets. */
  readerFailed(name: string, message: string): readonly number[] {
    const reader = this.#reader(name)
    const ranges = [...message.matchAll(/(\d+) to (\d+) of ([\w.-]+)-(\d+)/g)]
      .filter((match) => match[3] === reader.source)
      .map(([, from, to, , at]) => ({ from: Number(from), to: Number(to), partition: Number(at) }))
    for (const range of ranges) this.rangeNamed(name, range)
    return [...new Set(ranges.map(({ partition }) => partition))]
  }

  /**
   * The reader was told that it will never get these offsets. Retention continues after an error, so the result of the
   * reset that the error asks for may extend its range.
   */
  rangeNamed(name: string, { partition, from, to }: OffsetRange): void {
    for (const delivery of this.#reader(name).deliveries.values()) {
      const { position } = delivery.write
      if (position?.partition !== partition || position.offset < from || position.offset > to)
        continue
      this.#checkDeletion(delivery.write)
      // This includes a handled record, whose commit and output may have been lost with its process.
      this.#settle(delivery, 'excused')
    }
  }

  /** A read found that a partition starts at `start.offset`. */
  logStarts(source: string, start: Position): void {
    for (const write of this.#writes.values())
      if (write.source === source && write.position?.partition === start.partition)
        if (write.position.offset < start.offset) this.#checkDeletion(write)
  }

  /** A read found these dead letters of a reader. */
  deadLettersListed(name: string, ids: readonly string[]): void {
    const reader = this.#reader(name)
    for (const id of ids) {
      const delivery = reader.deliveries.get(id)
      if (delivery?.failureCount !== 0 || delivery.wasKilled) continue
      this.#violate('dead-without-failure', `${id} is dead, but never failed in ${name}`)
      this.#settle(delivery, 'dead')
    }
  }

  /** A call that began at `sinceMs` has retried this dead letter. */
  deadLetterRetried(name: string, id: string, sinceMs: number): void {
    const delivery = this.#reader(name).deliveries.get(id)
    if (delivery?.state === 'dead' && delivery.startedAtMs < sinceMs)
      this.#expect(delivery, 'waiting', this.#nowMs())
  }

  /** A call is about to retry dead letters of the reader. */
  retryingDeadLetters(name: string): void {
    for (const delivery of this.#reader(name).deliveries.values()) {
      if (delivery.state !== 'dead') continue
      delivery.isRetried = true
      delivery.runCount = 0
    }
  }

  /** The time until a running reader must next call a handler. It is negative if that is overdue. */
  dueInMs(): number {
    let atMs = Infinity
    for (const delivery of this.#pending) atMs = Math.min(atMs, this.#dueAtMs(delivery))
    return atMs - this.#nowMs()
  }

  /** Reports, and stops waiting for, each delivery that has been due for `lateMs`. That of a killed worker may be dead. */
  checkProgress(): void {
    for (const delivery of this.#pending) {
      if (this.#nowMs() - this.#dueAtMs(delivery) <= lateMs) continue
      if (delivery.wasKilled) {
        this.#settle(delivery, 'dead')
        continue
      }
      const { reader, write } = delivery
      const what = `${describe(write)} is due, but ${reader.name} neither gets it nor fails`
      this.#violate('not-delivered', what)
      this.#pending.delete(delivery)
    }
  }

  /** Ends a reader's obligations. What it has not handled must be among its dead letters. */
  removeReader(name: string, deadIds: readonly string[]): void {
    for (const delivery of this.#reader(name).deliveries.values()) {
      const { write, state } = delivery
      const isUnhandled = this.#pending.delete(delivery) || state === 'dead'
      if (isUnhandled && write.outcome === 'acknowledged' && !deadIds.includes(write.id))
        this.#violate('lost', `${name} has neither handled nor kept ${describe(write)}`)
    }
    this.#readers.delete(name)
  }

  /** Compares what a reader's handlers have written, one ID per record, with what they have handled. */
  checkOutput(name: string, ids: readonly string[]): void {
    const reader = this.#reader(name)
    const byId = Map.groupBy(ids, (id) => id)
    for (const [id, { state }] of reader.deliveries) {
      const count = byId.get(id)?.length ?? 0
      if (state === 'handled' && count === 0)
        this.#violate('lost', `${name} handled ${id}, but its output is missing`)
      if (reader.isTransactional === true && count > (state === 'dead' ? 0 : 1))
        this.#violate('exactly-once', `${name} has ${count} outputs for ${id}, which is ${state}`)
    }
  }

  /** Compares the rows of a topic's table, one ID per row, with the writes. */
  checkTable(source: string, ids: readonly string[]): void {
    const byId = Map.groupBy(ids, (id) => id)
    for (const { id, outcome, source: topic } of this.#writes.values()) {
      const count = byId.get(id)?.length ?? 0
      const countMax = topic === source && outcome !== 'absent' ? 1 : 0
      if (count > countMax || (count < countMax && outcome === 'acknowledged'))
        this.#violate('table', `${id} is ${outcome}, and has ${count} rows`)
    }
  }

  #owe(reader: TrackedReader, write: TrackedWrite): Delivery {
    const delivery: Delivery = {
      write,
      reader,
      state: 'waiting',
      dueAtMs: write.dueAtMs ?? write.sentAtMs,
      startedAtMs: -Infinity,
      backoffMs: 0,
      runCount: 0,
      failureCount: 0,
      isRetried: false,
      wasKilled: false,
    }
    reader.deliveries.set(write.id, delivery)
    if (write.outcome !== 'absent') this.#pending.add(delivery)
    return delivery
  }

  #expect(delivery: Delivery, state: Delivery['state'], dueAtMs: number): void {
    delivery.state = state
    delivery.dueAtMs = dueAtMs
    this.#pending.add(delivery)
  }

  #settle(delivery: Delivery, state: Delivery['state']): void {
    delivery.state = state
    this.#pending.delete(delivery)
  }

  #dueAtMs({ write, reader, dueAtMs }: Delivery): number {
    if (write.outcome !== 'acknowledged') return Infinity
    return Math.max(dueAtMs, reader.runningSinceMs, this.#clusterSinceMs)
  }

  /** One run more than the attempts is allowed, for an acknowledgement that a restart has interrupted. */
  #countRun(delivery: Delivery): void {
    const { reader, write } = delivery
    if (++delivery.runCount <= reader.attempts + 1) return
    const what = `${reader.name} keeps running ${write.id}, although it has ${reader.attempts} attempts`
    this.#violate('repeated', what)
  }

  /** A delayed or retried job takes its place when it is delivered, so it only has to respect a job that has started. */
  #checkOrder(delivery: Delivery): void {
    const { write, reader } = delivery
    if (write.orderKey === undefined) return
    const hasPlace = (one: Delivery): boolean => one.write.dueAtMs === undefined && !one.isRetried
    let isEarlier = true
    for (const other of reader.deliveries.values()) {
      if (other === delivery) isEarlier = false
      if (other === delivery || other.write.orderKey !== write.orderKey) continue
      if (!this.#pending.has(other) || other.write.outcome !== 'acknowledged') continue
      if (other.state === 'started' || (isEarlier && hasPlace(other) && hasPlace(delivery)))
        this.#violate('order', `${write.id} started before ${other.write.id} of its key had ended`)
    }
  }

  #checkDeletion(write: TrackedWrite): void {
    if (!this.#mayHaveExpired(write, 0))
      this.#violate('deleted-early', `${describe(write)} was deleted within its retention`)
  }

  #mayHaveExpired({ sentAtMs }: TrackedWrite, withinMs: number): boolean {
    return this.#nowMs() + withinMs >= sentAtMs + retentionMs
  }

  /** The other acknowledged jobs with the write's `uniqueId`. */
  #holdersOf({ id, source, uniqueId }: TrackedWrite): readonly Delivery[] {
    if (uniqueId === undefined) return []
    return [...this.#readers.values()]
      .filter((reader) => reader.source === source)
      .flatMap(({ deliveries }) => [...deliveries.values()])
      .filter(({ write }) => write.uniqueId === uniqueId && write.id !== id)
      .filter(({ write }) => write.outcome === 'acknowledged')
  }

  #phantom(reader: Reader, id: string): void {
    this.#violate(
      'phantom',
      `${reader.name} got ${id}, which was never written to ${reader.source}`,
    )
  }

  #reader(name: string): TrackedReader {
    return present(this.#readers.get(name), `the reader ${name}`)
  }

  #write(id: string): TrackedWrite {
    return present(this.#writes.get(id), `the write ${id}`)
  }

  #violate(rule: string, message: string): void {
    this.#report({ rule, message })
  }
}

function describe({ id, source, position }: TrackedWrite): string {
  return position === undefined ? id : `${id} (${source}-${position.partition}@${position.offset})`
}
