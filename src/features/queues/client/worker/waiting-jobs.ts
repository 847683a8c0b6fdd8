/** The jobs that a worker holds and has not started, in arrival order within each priority level. */
import { type LevelDemand, WeightedTurns } from '../../../../base/weighted-turns.ts'
import { type Job } from './job.ts'

/** The jobs from index `head` on are waiting. */
interface Level<K, V> {
  jobs: readonly Job<K, V>[]
  head: number
}

export class WaitingJobs<K, V> {
  count = 0
  readonly #levels: readonly Level<K, V>[]
  /** Undefined without priorities. */
  readonly #turns: WeightedTurns | undefined
  readonly #hasBacklog: (level: number) => boolean

  constructor(weights: readonly number[], hasBacklog: (level: number) => boolean) {
    this.#levels = weights.map(() => ({ jobs: [], head: 0 }))
    this.#turns = weights.length > 1 ? new WeightedTurns(weights) : undefined
    this.#hasBacklog = hasBacklog
  }

  /** Adds jobs of one level. */
  add(jobs: readonly Job<K, V>[]): void {
    const level = this.#levels[jobs[0]?.source.level ?? 0]
    if (level === undefined) return
    level.jobs = level.jobs.slice(level.head).concat(jobs)
    level.head = 0
    this.count += jobs.length
  }

  /** Removes the job that starts next. */
  take(): Job<K, V> | undefined {
    const level = this.#levels[this.#turns?.take(this.#demands()) ?? 0]
    const job = level?.jobs[level.head]
    if (level === undefined || job === undefined) return undefined
    level.head += 1
    this.count -= 1
    return job
  }

  /** Removes the jobs that were acquired at or before `acquiredAtMs`. */
  takeUntil(acquiredAtMs: number): readonly Job<K, V>[] {
    const taken: Job<K, V>[] = []
    for (const level of this.#levels) {
      for (let job = level.jobs[level.head]; job !== undefined; job = level.jobs[++level.head]) {
        if (job.acquiredAtMs > acquiredAtMs) break
        taken.push(job)
      }
      // Finished jobs would keep their batches in memory.
      if (level.head === level.jobs.length) Object.assign(level, { jobs: [], head: 0 })
    }
    this.count -= taken.length
    return taken
  }

  /** How many of `count` free slots a level may fetch jobs for. */
  share(level: number, count: number): number {
    return this.#turns?.share(level, count, this.#demands()) ?? count
  }

  #demands(): readonly LevelDemand[] {
    return this.#levels.map(({ jobs, head }, level) => ({
      waitingCount: jobs.length - head,
      hasBacklog: this.#hasBacklog(level),
    }))
  }
}
