/**
 * Schedules and times the file calls of a node's directories. A call on a hung disk keeps its thread, and the same pool
 * serves the other disks, DNS and password hashing. A directory therefore gets another thread only while it holds fewer
 * than remain free: one hung directory takes half of the pool, and the next takes half of the rest.
 *
 * The callers bound their own calls in flight, which bounds the queues.
 */
import { LinkedQueue, QueueLink } from '../../../base/linked-queue.ts'
import { type DiskSample } from '../../../core/api/demotion.ts'
import { type Clock } from '../../ports/clock.ts'

/** `commit` is a durable write, for which acknowledgements wait. */
export type CallKind = 'commit' | 'sync' | 'other'

export interface IoDirectory {
  readonly path: string
  readonly running: IoCall[]
  readonly commits: LinkedQueue<IoCall>
  readonly others: LinkedQueue<IoCall>
  /** Of the calls that have ended since the last sample. Negative if none of them says anything about the disk. */
  slowestMs: number
}

export interface IoCall {
  readonly directory: IoDirectory
  readonly kind: CallKind
  readonly bytes: number
  /** Must lead to one call of `DirectoryIo.end`. */
  readonly start: () => void
  startedAtMs: number
}

/** Threads that only a directory's first call may take. */
const reservedThreads = 3
/** A commit does not wait behind reads that have used up the directory's share. */
const commitAdvantage = 4
/** Time at this rate is not latency, so a busy disk can be compared with an idle one. */
const bytesPerMs = 50_000
/** Cold reads and deletions take long on a healthy disk. */
const otherAllowanceMs = 1000

export class DirectoryIo {
  readonly #clock: Clock
  /** Longest path first, because the metadata directory may be inside a log directory. */
  readonly #directories: readonly IoDirectory[]
  #freeCount: number
  #queuedCount = 0

  constructor(clock: Clock, paths: readonly string[], threadCount = Infinity) {
    this.#clock = clock
    this.#freeCount = threadCount
    this.#directories = paths
      .toSorted((left, right) => right.length - left.length)
      .map((path) => ({
        path,
        running: [],
        commits: new LinkedQueue(),
        others: new LinkedQueue(),
        slowestMs: -1,
      }))
  }

  directoryOf(file: string): IoDirectory | undefined {
    return this.#directories.find(({ path }) => file === path || file.startsWith(`${path}/`))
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
    call.start()
  }
}

function latencyOf({ kind, bytes, startedAtMs }: IoCall, nowMs: number): number {
  return nowMs - startedAtMs - bytes / bytesPerMs - (kind === 'other' ? otherAllowanceMs : 0)
}
