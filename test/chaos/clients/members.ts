/** The members of one group. Now and then one is ended without a word, and another takes its place. */
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { type ClientOptions } from '../../../src/app/sdk/index.ts'
import { type Random } from '../../../src/base/random.ts'
import { type Clock } from '../../../src/engine/ports/clock.ts'
import { sleep } from '../../../src/engine/runtime/sleep.ts'
import { type MemberEvent } from './judge-group.ts'

const plainMember = new URL('member.ts', import.meta.url)
/** With compiled modules a member starts for 0.6 s of a processor instead of 1.5 s. */
const env = { NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'), ...process.env }

/** Handed to a member as `workerData`. */
export interface MemberStart {
  readonly way: ClientOptions
  readonly group: string
  readonly topic: string
  /** The client id and the transactional id of the member. Its successor has the same. */
  readonly name: string
  readonly copyTo?: string
}

/** How a group is filled. */
export interface MembersOptions extends Omit<MemberStart, 'name'> {
  /** Runs as each member, with a `MemberStart`. Default: `member.ts`. */
  readonly program?: URL
  readonly count: number
  /** The mean time between two kills, in ms. */
  readonly killEveryMs: number
  readonly random: Random
  readonly clock: Clock
}

/** A group at work. */
export class Members {
  /** The events of all members, in the order of their arrival. */
  readonly events: MemberEvent[] = []
  readonly #options: MembersOptions
  readonly #workers = new Map<number, Worker>()
  readonly #stopping = new AbortController()
  #killedCount = 0
  #isClosed = false
  #failure: { readonly cause: unknown } | undefined

  constructor(options: MembersOptions) {
    this.#options = options
  }

  /** How many were ended. */
  get killedCount(): number {
    return this.#killedCount
  }

  /** Works until `stay`. */
  async run(): Promise<void> {
    const { count, killEveryMs, random, clock } = this.#options
    const { signal } = this.#stopping
    for (let place = 0; place < count; place += 1) this.#start(place)
    for (;;) {
      await sleep(clock, 2 * killEveryMs * random.next(), signal)
      if (signal.aborted) return
      const place = random.below(count)
      await this.#workers.get(place)?.terminate()
      this.#killedCount += 1
      this.#start(place)
    }
  }

  /** Ends no further member. */
  stay(): void {
    this.#stopping.abort()
  }

  /** Throws the error that ended a member, if one was ended so. */
  throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.cause
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.stay()
    await Promise.all([...this.#workers.values()].map(async (worker) => worker.terminate()))
  }

  #start(place: number): void {
    if (this.#isClosed) return // while the one before it was being ended
    const { way, group, topic, copyTo, program = plainMember } = this.#options
    const name = `${group}-${place}`
    const start: MemberStart = {
      way,
      group,
      topic,
      name,
      ...(copyTo !== undefined && { copyTo }),
    }
    const worker = new Worker(program, { workerData: start, env })
    worker.on('message', (event: MemberEvent) => this.events.push(event))
    worker.on('error', (cause) => {
      this.#failure ??= { cause }
    })
    this.#workers.set(place, worker)
  }
}
