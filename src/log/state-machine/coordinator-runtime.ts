/**
 * Hosts the state machines of one internal topic, like Kafka's `CoordinatorRuntime`. Each local replica has a state
 * machine (`state-machine-replica.ts`). For the partitions that this broker leads, requests go through a
 * `CoordinatorShard`.
 */
import { type PartitionIndex } from '../../base/id.ts'
import { type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type StateMachine } from './core/state-machine.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { StateMachineReplica, notCoordinator } from './state-machine-replica.ts'
import { type ReplicaLog } from './replica-log.ts'
import { type StateMachineSpec, type CoordinatorShard } from './coordinator-shard.ts'

export interface CoordinatorRuntimeOptions<M extends StateMachine<R>, R> {
  readonly plan: StateMachineSpec<M, R>
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly background: Lifecycle
}

export class CoordinatorRuntime<M extends StateMachine<R>, R> {
  /** Notified when a shard is loaded or unloaded. */
  readonly changed = new Notifier()
  readonly #options: CoordinatorRuntimeOptions<M, R>
  readonly #replicas = new Map<PartitionIndex, StateMachineReplica<M, R>>()

  constructor(options: CoordinatorRuntimeOptions<M, R>) {
    this.#options = options
  }

  /** Starts a state machine that replays the log of a new local replica. */
  host(log: ReplicaLog): void {
    const { plan, clock, telemetry, background } = this.#options
    const replica = new StateMachineReplica({
      plan,
      log,
      clock,
      telemetry,
      changed: () => {
        this.changed.notify()
      },
    })
    this.#replicas.set(log.partition, replica)
    background.spawn('machine', async (signal) => {
      await replica.run(signal)
      // The partition may have been assigned here again in the meantime, with a new log and state machine.
      if (this.#replicas.get(log.partition) === replica) this.#replicas.delete(log.partition)
    })
  }

  /** Adds up a measure of all replicas, including followers. */
  sum(measure: (machine: M) => number): number {
    let sum = 0
    for (const { machine } of this.#replicas.values()) sum += measure(machine)
    return sum
  }

  /** The state of a loaded shard, for estimates only: it may be uncommitted. */
  peek(partition: PartitionIndex | undefined): M | undefined {
    const replica = partition === undefined ? undefined : this.#replicas.get(partition)
    return replica?.shard().ok === true ? replica.machine : undefined
  }

  /** The shards that are currently loaded. */
  loadedShards(): readonly CoordinatorShard<M, R>[] {
    return [...this.#replicas.values()].flatMap((replica) => {
      const shard = replica.shard()
      return shard.ok ? [shard.value] : []
    })
  }

  /** Resolves once all partitions that this broker leads are loaded, or with a rejection after `ms`. */
  async loaded(ms: number): Promise<Rejection | undefined> {
    const timeout = { clock: this.#options.clock, ms }
    await this.changed.until(() => this.#loading() === undefined, { timeout })
    return this.#loading()
  }

  #loading(): Rejection | undefined {
    for (const replica of this.#replicas.values()) {
      const shard = replica.shard()
      if (!shard.ok && shard.code === 'COORDINATOR_LOAD_IN_PROGRESS') return shard
    }
    return undefined
  }

  /** Returns a partition's shard, or fails with NOT_COORDINATOR or COORDINATOR_LOAD_IN_PROGRESS. */
  shardFor(partition: PartitionIndex): Outcome<CoordinatorShard<M, R>> {
    return (
      this.#replicas.get(partition)?.shard() ?? notCoordinator(this.#options.plan.topic, partition)
    )
  }
}
