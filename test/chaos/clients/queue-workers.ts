/** Runs queue workers on the work topic, kills them at random, and checks that the queue loses no record. */
import { type Client } from '../../../src/app/sdk/client.ts'
import { SluiceError } from '../../../src/client/errors.ts'
import { sleep } from '../../../src/runtime/sleep.ts'
import { type Violation } from '../../../src/testkit/sim/history.ts'
import { type Until, untilDone } from '../until.ts'
import { type MemberEvent } from './group-checker.ts'
import { MemberPool, type MemberPoolOptions } from './member-pool.ts'

const group = 'workers'
const program = new URL('queue-worker.ts', import.meta.url)
const pollMs = 500
const finishMsMax = 60_000

/** One observation of a share partition's start offset: the cluster considers all earlier records complete. */
export interface StartOffset {
  readonly partition: number
  readonly offset: number
}

export class QueueWorkers {
  readonly #client: Client
  readonly #members: MemberPool
  readonly #clock: MemberPoolOptions['clock']
  readonly #observations: StartOffset[] = []
  readonly #stopping = new AbortController()
  #watching: Promise<void> = Promise.resolve()

  constructor(client: Client, options: Omit<MemberPoolOptions, 'group' | 'program'>) {
    this.#client = client
    this.#clock = options.clock
    this.#members = new MemberPool({ ...options, group, program })
  }

  get killedCount(): number {
    return this.#members.killedCount
  }

  /** The number of times that a record was processed, including redeliveries. */
  get handledCount(): number {
    return this.#members.events.filter(({ type }) => type === 'handled').length
  }

  /** Runs the workers until `finish` is called. */
  async run(): Promise<void> {
    this.#watching = this.#watch()
    await Promise.all([this.#members.run(), this.#watching])
  }

  /** Waits until the group has completed all partitions, and returns the violations. */
  async finish(ends: ReadonlyMap<number, number>, until: Until): Promise<readonly Violation[]> {
    this.#members.stopKilling()
    this.#stopping.abort()
    await this.#watching
    const of = [...ends.values()].reduce((sum, end) => sum + end, 0)
    await untilDone(until, {
      what: `the queue workers have completed all ${of} records`,
      stallMsMax: finishMsMax,
      poll: async () => {
        this.#members.throwFailure()
        const done = (await this.#pollStartOffsets()).reduce((sum, { offset }) => sum + offset, 0)
        return { done, of, found: true }
      },
    })
    // A terminated thread has delivered all its messages.
    await this.#members.close()
    return checkQueue(this.#members.events, this.#observations)
  }

  async close(): Promise<void> {
    this.#stopping.abort()
    await Promise.all([this.#members.close(), this.#watching])
  }

  async #watch(): Promise<void> {
    const { signal } = this.#stopping
    while (!signal.aborted) {
      await this.#pollStartOffsets().catch((cause: unknown) => {
        if (!(cause instanceof SluiceError)) throw cause
      })
      await sleep(this.#clock, pollMs, signal)
    }
  }

  async #pollStartOffsets(): Promise<readonly StartOffset[]> {
    const { partitions } = await this.#client.admin.groups.describe(group, { timeoutMs: 5000 })
    const seen = partitions.map(({ partition, committed = 0 }) => ({
      partition,
      offset: committed,
    }))
    this.#observations.push(...seen)
    return seen
  }
}

/** Checks `Q1`, that a start offset never decreases, and `Q2`, that every record below it was processed. */
export function checkQueue(
  events: readonly MemberEvent[],
  observations: readonly StartOffset[],
): readonly Violation[] {
  const violations: Violation[] = []
  const startOffsets = new Map<number, number>()
  for (const { partition, offset } of observations) {
    const before = startOffsets.get(partition) ?? 0
    const message = `the start offset of partition ${partition} went back from ${before} to ${offset}`
    if (offset < before) violations.push({ rule: 'Q1', message })
    else startOffsets.set(partition, offset)
  }
  const handled = new Set(
    events.flatMap((event) => (event.type === 'handled' ? `${event.partition}@${event.from}` : [])),
  )
  for (const [partition, end] of startOffsets) {
    const positions = Array.from({ length: end }, (_, offset) => `${partition}@${offset}`)
    const lost = positions.find((position) => !handled.has(position))
    if (lost !== undefined) violations.push({ rule: 'Q2', message: `no worker handled ${lost}` })
  }
  return violations
}
