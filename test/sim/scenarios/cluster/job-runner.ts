/**
 * Repeats an operator job in the background, with random pauses, until it is stopped. An attempt may fail with any SDK
 * error, because only its effect on the cluster matters.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'

export interface BackgroundJob {
  /** Performs the operation once. A `SluiceError` is ignored, and any other error fails the seed. */
  readonly runOnce: () => Promise<void>
  /** Called after the last attempt. */
  readonly close?: () => Promise<void>
}

/** Lets a job read the metadata without a request, and increment the seed's counters. */
export interface SeedObserver {
  /** Returns the newest committed image. */
  readonly image: () => MetadataImage | undefined
  readonly count: (name: string) => void
}

export interface JobRunnerOptions {
  readonly random: Random
  /** Maximum pause between two attempts, in ms. */
  readonly pauseMsMax: number
}

export class JobRunner {
  readonly #job: BackgroundJob
  readonly #options: JobRunnerOptions
  #isStopped = false

  constructor(job: BackgroundJob, options: JobRunnerOptions) {
    this.#job = job
    this.#options = options
  }

  /** Repeats the job until `stop` is called. */
  async run(clock: Clock): Promise<void> {
    const { random, pauseMsMax } = this.#options
    for (;;) {
      await sleep(clock, random.next() * pauseMsMax)
      if (this.#isStopped) break
      await this.#job.runOnce().catch(ignoreSdkError)
    }
    await this.#job.close?.().catch(ignoreSdkError)
  }

  /** Lets the current attempt finish, and then ends `run`. */
  stop(): void {
    this.#isStopped = true
  }
}

function ignoreSdkError(cause: unknown): void {
  if (!(cause instanceof SluiceError)) throw cause
}
