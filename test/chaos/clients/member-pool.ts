/** Runs the members of one group in worker threads, and kills and replaces one at random intervals. */
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { type ClientOptions } from '../../../src/app/sdk/index.ts'
import { type Random } from '../../../src/base/random.ts'
import { type Clock } from '../../../src/ports/clock.ts'
import { sleep } from '../../../src/runtime/sleep.ts'
import { type MemberEvent } from './group-checker.ts'

const defaultProgram = new URL('member.ts', import.meta.url)
/** The compile cache reduces a member's startup from 1.5 s to 0.6 s of CPU time. */
const env = { NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'), ...process.env }

/** Passed to a member as `workerData`. */
export interface MemberConfig {
  readonly clientOptions: ClientOptions
  readonly group: string
  readonly topic: string
  /** The member's client ID and transactional ID. Its replacement uses the same name. */
  readonly name: string
  readonly copyTo?: string
}

export interface MemberPoolOptions extends Omit<MemberConfig, 'name'> {
  /** The module that each member runs, with a `MemberConfig`. Default: `member.ts`. */
  readonly program?: URL
  readonly count: number
  /** The mean time between two kills. */
  readonly killEveryMs: number
  readonly random: Random
  readonly clock: Clock
}

export class MemberPool {
  /** The events of all members, in order of arrival. */
  readonly events: MemberEvent[] = []
  readonly #options: MemberPoolOptions
  readonly #workers = new Map<number, Worker>()
  readonly #stopping = new AbortController()
  #killedCount = 0
  #isClosed = false
  #failure: { readonly cause: unknown } | undefined

  constructor(options: MemberPoolOptions) {
    this.#options = options
  }

  get killedCount(): number {
    return this.#killedCount
  }

  /** Starts the members and keeps killing them until `stopKilling` is called. */
  async run(): Promise<void> {
    const { count, killEveryMs, random, clock } = this.#options
    const { signal } = this.#stopping
    for (let slot = 0; slot < count; slot += 1) this.#start(slot)
    for (;;) {
      await sleep(clock, 2 * killEveryMs * random.next(), signal)
      if (signal.aborted) return
      const slot = random.below(count)
      await this.#workers.get(slot)?.terminate()
      this.#killedCount += 1
      this.#start(slot)
    }
  }

  /** Leaves the current members running. */
  stopKilling(): void {
    this.#stopping.abort()
  }

  /** Rethrows the first uncaught error of a member, if there was one. */
  throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.cause
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.stopKilling()
    await Promise.all([...this.#workers.values()].map(async (worker) => worker.terminate()))
  }

  #start(slot: number): void {
    if (this.#isClosed) return // The pool was closed while the previous member was being killed.
    const { clientOptions, group, topic, copyTo, program = defaultProgram } = this.#options
    const name = `${group}-${slot}`
    const config: MemberConfig = {
      clientOptions,
      group,
      topic,
      name,
      ...(copyTo !== undefined && { copyTo }),
    }
    const worker = new Worker(program, { workerData: config, env })
    worker.on('message', (event: MemberEvent) => this.events.push(event))
    worker.on('error', (cause) => {
      this.#failure ??= { cause }
    })
    this.#workers.set(slot, worker)
  }
}
