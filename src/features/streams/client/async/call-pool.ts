/** Limits the concurrent calls of each asynchronous operator, across all tasks of a thread. */
import { present } from '../../../../base/assert.ts'
import { type AsyncCall } from '../../core/topology/async/async-call.ts'
import { TopologyError } from '../../core/topology/topology-error.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { reasonOf } from '../../../../client/handler/dead-letter.ts'
import {
  checkFailureOptions,
  rejectOption,
  retryNames,
} from '../../../../client/handler/options.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { Semaphore } from '../../../../runtime/semaphore.ts'
import { type CallHost } from './run-call.ts'

interface OperatorSlots {
  readonly semaphore: Semaphore
  /** The number of tasks with unfinished calls. */
  busyTaskCount: number
}

export class CallPool {
  readonly host: CallHost
  /** Notified when a call has ended. */
  readonly ended = new Notifier()
  readonly #slots: ReadonlyMap<AsyncCall, OperatorSlots>

  constructor({ nodes }: Topology, host: CallHost) {
    this.host = host
    this.#slots = new Map(
      nodes
        .flatMap(({ call }) => call ?? [])
        .map((call) => {
          // `TaskCalls.hasCapacity` bounds the queue.
          const semaphore = new Semaphore({
            concurrencyMax: call.concurrency,
            queueCountMax: Infinity,
          })
          return [call, { semaphore, busyTaskCount: 0 }]
        }),
    )
  }

  /** True if the topology has an asynchronous operator. */
  get isUsed(): boolean {
    return this.#slots.size > 0
  }

  slotsOf(call: AsyncCall): OperatorSlots {
    return present(this.#slots.get(call), 'the slots of an operator')
  }
}

/** Throws `TopologyError` for a `retry` option that `consumer.run` would reject. */
export function checkRetryOptions({ nodes }: Topology): void {
  for (const call of nodes.flatMap((node) => node.call ?? [])) {
    try {
      rejectUnknown('retry', call.retry ?? {}, retryNames)
      checkFailureOptions(call)
    } catch (cause) {
      throw new TopologyError(`${call.name} has an invalid option: ${reasonOf(cause)}`, { cause })
    }
  }
}

function rejectUnknown(option: string, given: unknown, names: readonly string[]): void {
  if (typeof given !== 'object' || Object.keys(given ?? {}).some((name) => !names.includes(name)))
    rejectOption(
      `${option} is ${JSON.stringify(given)}, it must be an object with ${names.join(', ')}`,
    )
}
