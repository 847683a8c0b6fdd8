/** The service of each loaded group shard. It is opened on first use, and forgotten when the shard is unloaded. */
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type GroupStateMachine } from './core/group/group-state-machine.ts'
import { type GroupRecord } from './core/group/records.ts'
import { type CoordinatorShard } from '../state-machine/coordinator-shard.ts'
import { type GroupServiceDeps } from './group-service-deps.ts'
import { GroupShardService } from './group-shard-service.ts'

type GroupShard = CoordinatorShard<GroupStateMachine, GroupRecord>

/** A promise only while the service is being opened. */
export type ServiceLookup = Outcome<GroupShardService> | Promise<Outcome<GroupShardService>>

export class OpenShards {
  readonly #deps: GroupServiceDeps
  readonly #services = new Map<GroupShard, ServiceLookup>()

  constructor(deps: GroupServiceDeps) {
    this.#deps = deps
  }

  all(): Iterable<ServiceLookup> {
    return this.#services.values()
  }

  /** The estimated memory of the state that is not in the log. */
  bytes(): number {
    let bytes = 0
    for (const found of this.all()) if ('value' in found) bytes += found.value.bytes()
    return bytes
  }

  /** A failed open is retried by the next call. */
  serviceOf(shard: GroupShard): ServiceLookup {
    const found = this.#services.get(shard) ?? this.#open(shard)
    this.#services.set(shard, found)
    return found
  }

  async #open(shard: GroupShard): Promise<Outcome<GroupShardService>> {
    shard.signal.addEventListener('abort', () => this.#services.delete(shard), { once: true })
    const opened = await GroupShardService.open(shard, this.#deps)
    if (opened.ok && !shard.signal.aborted) this.#services.set(shard, opened)
    else this.#services.delete(shard)
    return opened
  }
}
