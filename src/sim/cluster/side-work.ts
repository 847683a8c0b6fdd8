/**
 * Repeats the work of an operator while everything else happens, with pauses, until it is told to stop. An
 * act may fail with any error of the SDK; only its effects on the cluster matter.
 */
import { type Random } from '../../base/random.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { sleep } from '../../engine/runtime/sleep.ts'

/** The work that is repeated. */
export interface SideJob {
  /** Does the work once. Rejects with `SluiceError`; any other error counts as a broken rule. */
  readonly act: () => Promise<void>
  /** Called after the last act. */
  readonly close?: () => Promise<void>
}

/** Lets the job of an operator read the metadata without a request, and add to the counts of its seed. */
export interface Onlooker {
  /** The newest committed image. */
  readonly image: () => MetadataImage | undefined
  readonly count: (name: string) => void
}

export interface SideWorkOptions {
  readonly random: Random
  /** The longest pause between two acts, in ms. */
  readonly pauseMsMax: number
}

export class SideWork {
  readonly #job: SideJob
  readonly #options: SideWorkOptions
  #isStopped = false

  constructor(job: SideJob, options: SideWorkOptions) {
    this.#job = job
    this.#options = options
  }

  /** Repeats the work until `stop`. */
  async run(clock: Clock): Promise<void> {
    const { random, pauseMsMax } = this.#options
    while (!this.#isStopped) {
      await sleep(clock, random.next() * pauseMsMax)
      await this.#job.act().catch(expected)
    }
    await this.#job.close?.().catch(expected)
  }

  /** No act begins after this. */
  stop(): void {
    this.#isStopped = true
  }
}

function expected(cause: unknown): void {
  if (!(cause instanceof SluiceError)) throw cause
}
