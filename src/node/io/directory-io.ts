/**
 * Schedules and times the file calls of a node's directories. A call on a hung disk keeps its thread, and the same pool
 * serves the other disks, DNS and password hashing. A directory therefore gets another thread only while it holds fewer
 * than remain free: one hung directory takes half of the pool, and the next takes half of the rest.
 *
 * It also reports a call that does not return, whether or not another node could take over.
 *
 * The callers bound their own calls in flight, which bounds the queues.
 */
import { present } from '../../base/assert.ts'
import { LinkedQueue, QueueLink } from '../../base/linked-queue.ts'
import { type DiskSample } from '../../protocol/core/api/demotion.ts'
import { type Clock, type Timer } from '../../ports/clock.ts'
import { type Ports } from '../../ports/ports.ts'
import { backgroundOf } from '../../runtime/background.ts'
import { DiskHang, type HungOperation } from '../../runtime/disk-hang.ts'

/** `commit` is a durable write, for which acknowledgements wait. */
export type CallKind = 'commit' | 'sync' | 'other'

export interface IoDirectory {
  readonly path: string
  readonly hang: DiskHang
  readonly running: IoCall[]
  readonly commits: LinkedQueue<IoCall>
  readonly others: LinkedQueue<IoCall>
  /** Of the calls that have ended since the last sample. Negative if none of them says anything about the disk. */
  slowestMs: number
}

export interface IoCall {
  readonly directory: IoDirectory
  readonly operation: string
  readonly file: string
  readonly kind: CallKind
  readonly bytes: number
  /** Must lead to one call of `DirectoryIo.end`. */
  readonly start: () => void
  startedAtMs: number
  /** How many checks have found it running. */
  checkCount: number
}

/** Threads that only a directory's first call may take. */
const reservedThreads = 3
/** A commit does not wait behind reads that have used up the directory's share. */
const commitAdvantage = 4
/** Time at this rate is not latency, so a busy disk can be compared with an idle one. */
const bytesPerMs = 50_000
/** Cold reads and deletions take long on a healthy disk. */
const otherAllowanceMs = 1000
const hungMs = 5000
const checkIntervalMs = 1000
/** After a pause of the process, every call in flight is old. It hangs only if it also outlasts this many checks. */
const checkCountMin = 3

export class DirectoryIo {
  readonly #clock: Clock
  readonly #telemetry: Ports['telemetry']
  /** Longest path first, because the metadata directory may be inside a log directory. */
  readonly #directories: readonly IoDirectory[]
  #freeCount: number
  #queuedCount = 0
  /** Set only while calls run, so an idle directory costs nothing. */
  #nextCheck: Timer | undefined

  constructor(
    { clock, telemetry }: Pick<Ports, 'clock' | 'telemetry'>,
    paths: readonly string[],
    threadCount = Infinity,
  ) {
    this.#clock = clock
    this.#telemetry = telemetry
    this.#freeCount = threadCount
    this.#directories = paths
      .toSorted((left, right) => right.length - left.length)
      .map((path) => ({
        path,
        hang: new DiskHang(),
        running: [],
        commits: new LinkedQueue(),
        others: new LinkedQueue(),
        slowestMs: -1,
      }))
  }

  directoryOf(file: string): IoDirectory | undefined {
    return this.#directories.find(({ path }) => file === path || file.startsWith(`${path}/`))
  }

  hangOf(path: string): DiskHang {
    return present(this.directoryOf(path), 'a directory of this node').hang
  }

  directories(): readonly Pick<IoDirectory, 'path' | 'hang'>[] {
    return this.#directories
  }

  /** The oldest call of each directory that hangs. */
  hungOperations(): readonly HungOperation[] {
    return this.#directories.flatMap(({ hang }) => hang.oldest() ?? [])
  }

  /** Cancels the timer. A later call sets it again. */
  close(): void {
    this.#nextCheck?.cancel()
    this.#nextCheck = undefined
  }

  /** Starts a call now or later. Commits start in order, and so do all other calls. */
  submit(call: IoCall): void {
    const queue = call.kind === 'commit' ? call.directory.commits : call.directory.others
    if (queue.first === undefined && this.#mayStart(call)) this.#start(call)
    else {
      queue.add(new QueueLink(call))
      this.#queuedCount += 1
    }
  }

  end(call: IoCall): void {
    const { directory } = call
    const last = directory.running.pop()
    if (last !== undefined && last !== call)
      directory.running[directory.running.indexOf(call)] = last
    const latencyMs = latencyOf(call, this.#clock.nowMs())
    directory.slowestMs = Math.max(directory.slowestMs, latencyMs, call.kind === 'other' ? -1 : 0)
    this.#freeCount += 1
    if (directory.hang.isHung()) this.#updateHang(directory)
    if (this.#queuedCount === 0) return
    for (const { commits } of this.#directories) this.#startQueued(commits)
    for (const { others } of this.#directories) this.#startQueued(others)
  }

  /** The slowest call that is in flight or has ended since the last sample. */
  takeSample(): DiskSample | undefined {
    const nowMs = this.#clock.nowMs()
    let sample: DiskSample | undefined
    for (const directory of this.#directories) {
      const ms = directory.running.reduce(
        (most, call) => Math.max(most, latencyOf(call, nowMs)),
        directory.slowestMs,
      )
      directory.slowestMs = -1
      if (ms >= (sample?.latencyMs ?? 0))
        sample = { directory: directory.path, latencyMs: Math.round(ms) }
    }
    return sample
  }

  /** The latency so far of a directory's slowest call in flight, or 0. */
  pendingMs(path: string): number {
    const nowMs = this.#clock.nowMs()
    const running = this.directoryOf(path)?.running ?? []
    return running.reduce((most, call) => Math.max(most, latencyOf(call, nowMs)), 0)
  }

  #mayStart({ directory: { running }, kind }: IoCall): boolean {
    const share = this.#freeCount + (kind === 'commit' ? commitAdvantage : 0)
    return running.length === 0 || (running.length < share && this.#freeCount > reservedThreads)
  }

  #startQueued(queue: LinkedQueue<IoCall>): void {
    for (let call; (call = queue.first) !== undefined && this.#mayStart(call);) {
      queue.shift()
      this.#queuedCount -= 1
      this.#start(call)
    }
  }

  #start(call: IoCall): void {
    this.#freeCount -= 1
    call.directory.running.push(call)
    call.startedAtMs = this.#clock.nowMs()
    this.#scheduleCheck()
    call.start()
  }

  #scheduleCheck(): void {
    this.#nextCheck ??= backgroundOf(this.#clock).after(checkIntervalMs, () => {
      this.#nextCheck = undefined
      for (const directory of this.#directories) {
        for (const call of directory.running) call.checkCount += 1
        this.#updateHang(directory)
        if (directory.running.length > 0) this.#scheduleCheck()
      }
    })
  }

  #updateHang({ path, running, hang }: IoDirectory): void {
    const nowMs = this.#clock.nowMs()
    const [oldest] = running
      .filter((call) => call.checkCount >= checkCountMin && latencyOf(call, nowMs) >= hungMs)
      .sort((left, right) => left.startedAtMs - right.startedAtMs)
    const before = hang.oldest()
    const after = oldest && {
      directory: path,
      operation: oldest.operation,
      file: oldest.file,
      durationMs: Math.round(nowMs - oldest.startedAtMs),
    }
    if (before === undefined && after !== undefined)
      this.#telemetry.log('error', 'disk-hung', { ...after })
    if (before !== undefined && after === undefined)
      this.#telemetry.log('info', 'disk-responds', { directory: path })
    hang.update(after)
  }
}

function latencyOf({ kind, bytes, startedAtMs }: IoCall, nowMs: number): number {
  return nowMs - startedAtMs - bytes / bytesPerMs - (kind === 'other' ? otherAllowanceMs : 0)
}
