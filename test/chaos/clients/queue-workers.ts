/** The workers of a queue on the producers' topic, which are ended without a word now and then, and their judge. */
import { type Client } from '../../../src/app/sdk/client.ts'
import { SluiceError } from '../../../src/engine/client/errors.ts'
import { sleep } from '../../../src/engine/runtime/sleep.ts'
import { type Violation } from '../../../src/sim/checker/history.ts'
import { type Until, untilDone } from '../until.ts'
import { type MemberEvent } from './judge-group.ts'
import { Members, type MembersOptions } from './members.ts'

const group = 'workers'
const program = new URL('queue-worker.ts', import.meta.url)
const lookMs = 500
const finishMsMax = 60_000

/** The cluster's word, at one look, that all before an offset is done. */
export interface DoneTo {
  readonly partition: number
  readonly offset: number
}

export class QueueWorkers {
  readonly #client: Client
  readonly #members: Members
  readonly #clock: MembersOptions['clock']
  readonly #looks: DoneTo[] = []
  readonly #staying = new AbortController()
  #watching: Promise<void> = Promise.resolve()

  constructor(client: Client, options: Omit<MembersOptions, 'group' | 'program'>) {
    this.#client = client
    this.#clock = options.clock
    this.#members = new Members({ ...options, group, program })
  }

  get killedCount(): number {
    return this.#members.killedCount
  }

  /** How often a record was handled. */
  get handledCount(): number {
    return this.#members.events.filter(({ type }) => type === 'handled').length
  }

  /** Works until `finish`. */
  async run(): Promise<void> {
    this.#watching = this.#watch()
    await Promise.all([this.#members.run(), this.#watching])
  }

  /** Waits until the group is done with all partitions, and returns the broken rules. */
  async finish(ends: ReadonlyMap<number, number>, until: Until): Promise<readonly Violation[]> {
    this.#members.stay()
    this.#staying.abort()
    await this.#watching
    const of = [...ends.values()].reduce((sum, end) => sum + end, 0)
    await untilDone(until, {
      what: `the queue's workers are done with all ${of} records`,
      stillMsMax: finishMsMax,
      look: async () => {
        this.#members.throwFailure()
        const done = (await this.#look()).reduce((sum, { offset }) => sum + offset, 0)
        return { done, of, found: true }
      },
    })
    // A thread that has ended has delivered all its messages.
    await this.#members.close()
    return judgeQueue(this.#members.events, this.#looks)
  }

  async close(): Promise<void> {
    this.#staying.abort()
    await Promise.all([this.#members.close(), this.#watching])
  }

  async #watch(): Promise<void> {
    const { signal } = this.#staying
    while (!signal.aborted) {
      await this.#look().catch((cause: unknown) => {
        if (!(cause instanceof SluiceError)) throw cause
      })
      await sleep(this.#clock, lookMs, signal)
    }
  }

  async #look(): Promise<readonly DoneTo[]> {
    const { partitions } = await this.#client.admin.groups.describe(group, { timeoutMs: 5000 })
    const seen = partitions.map(({ partition, committed = 0 }) => ({
      partition,
      offset: committed,
    }))
    this.#looks.push(...seen)
    return seen
  }
}

/** `Q1`: what was done is open again at a later look. `Q2`: the cluster calls a record done that nobody has handled. */
export function judgeQueue(
  events: readonly MemberEvent[],
  looks: readonly DoneTo[],
): readonly Violation[] {
  const violations: Violation[] = []
  const doneTo = new Map<number, number>()
  for (const { partition, offset } of looks) {
    const before = doneTo.get(partition) ?? 0
    const message = `the queue was done with ${partition} before @${before}, and later before @${offset}`
    if (offset < before) violations.push({ rule: 'Q1', message })
    else doneTo.set(partition, offset)
  }
  const handled = new Set(
    events.flatMap((event) => (event.type === 'handled' ? `${event.partition}@${event.from}` : [])),
  )
  for (const [partition, end] of doneTo) {
    const places = Array.from({ length: end }, (_, offset) => `${partition}@${offset}`)
    const lost = places.find((place) => !handled.has(place))
    if (lost !== undefined) violations.push({ rule: 'Q2', message: `no worker handled ${lost}` })
  }
  return violations
}
