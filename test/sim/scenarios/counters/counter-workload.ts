/**
 * Sends requests to the counters that a node coordinates. It runs inside the node's process, so it is paused and killed
 * with that process. Requests in flight then have an unknown outcome, as they would for any client.
 */
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import { outcomeOf } from '../../../../src/protocol/core/api/error-code.ts'
import { type Broker } from '../../../../src/log/broker/broker.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type CoordinatorRuntime } from '../../../../src/log/state-machine/coordinator-runtime.ts'
import { type CoordinatorShard } from '../../../../src/log/state-machine/coordinator-shard.ts'
import { type CounterHistory } from './counter-history.ts'
import {
  counterCodec,
  Counters,
  type CounterRecord,
  type CounterOperation,
} from './counter-state-machine.ts'

/** The topic whose partitions hold the counters. */
export const counterTopic = 'counters'

const nameCount = 5
const burstMax = 6
const pauseMsMax = 40
const timeoutMsMax = 2000

type CounterShard = CoordinatorShard<Counters, CounterRecord>

/** Dependencies for one incarnation of a node. */
export interface CounterWorkDeps {
  /** Unique to this incarnation. */
  readonly name: string
  readonly clock: Clock
  readonly random: Random
  /** Returns the node's broker. The instance is replaced if the disk was full at startup. */
  readonly broker: () => Broker | undefined
  readonly onDefect: (cause: unknown) => void
  /** The histories, by partition. */
  readonly histories: readonly CounterHistory[]
}

export class CounterWorkload {
  readonly #deps: CounterWorkDeps
  #coordinated:
    | { readonly broker: Broker; readonly counters: CoordinatorRuntime<Counters, CounterRecord> }
    | undefined
  #count = 0

  constructor(deps: CounterWorkDeps) {
    this.#deps = deps
  }

  /** Sends bursts of requests until `isStopped` returns true. */
  async run(isStopped: () => boolean): Promise<void> {
    const { clock, random } = this.#deps
    while (!isStopped()) {
      const partition = random.below(this.#deps.histories.length)
      const shard = this.shardFor(partition)
      const burst = 1 + random.below(burstMax)
      for (let count = 0; shard !== undefined && count < burst; count++)
        this.#start(shard, this.#drawOperation())
      await sleep(clock, random.next() * pauseMsMax)
    }
  }

  /** Returns the coordinator shard of a partition, or undefined while it is not loaded on this node. */
  shardFor(partition: number): CounterShard | undefined {
    const broker = this.#deps.broker()
    if (broker === undefined) return undefined
    if (this.#coordinated?.broker !== broker) {
      const createStateMachine = (): Counters => new Counters()
      const plan = { topic: counterTopic, createStateMachine, codec: counterCodec }
      this.#coordinated = { broker, counters: broker.coordinate(plan) }
    }
    const shard = this.#coordinated.counters.shardFor(partitionIndex(partition))
    return shard.ok ? shard.value : undefined
  }

  /** Sends a request. Resolves with its ID on success, and otherwise with undefined. */
  async request(shard: CounterShard, operation: CounterOperation): Promise<string | undefined> {
    const { name, clock, random, histories } = this.#deps
    const history = histories[shard.partition]
    const id = `${name}.${this.#count++}`
    history?.sent(id, operation)
    const deadlineAtMs = clock.nowMs() + 50 + random.below(timeoutMsMax)
    const outcome = await shard.execute(
      (counters) => {
        const decision = counters.decide(operation, id)
        if (decision.ok) history?.decided(id, decision.reply(offset(0)).after)
        return decision
      },
      { deadlineAtMs },
    )
    if (outcome.ok) history?.responded(id, outcome.value)
    else if (outcomeOf(outcome.code) === 'refused') history?.refused(id)
    return outcome.ok ? id : undefined
  }

  /** Sends a request without waiting for it. It stays unanswered only if the process ends. */
  #start(shard: CounterShard, operation: CounterOperation): void {
    this.request(shard, operation).catch(this.#deps.onDefect)
  }

  #drawOperation(): CounterOperation {
    const { random } = this.#deps
    const name = `c${random.below(nameCount)}`
    const draw = random.below(10)
    return { type: draw < 5 ? 'add' : draw < 7 ? 'remove' : 'read', name }
  }
}
