/** Knows whether a queue that is ordered by key reads a topic. A producer asks only about a record whose order it cannot keep. */
import { RecentMap } from '../../../../base/recent-map.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../../../../client/errors.ts'
import { ScheduledClient } from '../schedules/scheduled-admin.ts'

interface LookupDeps {
  readonly cluster: ClusterView
  readonly lifecycle: Lifecycle
  readonly timeoutMs: number
  /** Returns false while `__scheduled` is being looked up or created. */
  readonly isReady: () => boolean
  readonly wake: () => void
}

interface Lookup {
  result?: boolean | SluiceError
  expiresAtMs: number
}

const resultMs = 5000
const failureMs = 1000
const topicCountMax = 1000

export class OrderLookups {
  readonly #deps: LookupDeps
  readonly #lookups = new RecentMap<string, Lookup>(topicCountMax)

  constructor(deps: LookupDeps) {
    this.#deps = deps
  }

  /** Returns undefined until the cluster has responded, and then calls `wake`. Throws `SluiceError`. */
  isOrdered(topic: string): boolean | undefined {
    const { cluster, lifecycle, timeoutMs, isReady, wake } = this.#deps
    const { clock } = cluster.ports
    const known = this.#lookups.get(topic)
    if (known !== undefined && clock.nowMs() < known.expiresAtMs) {
      if (known.result instanceof SluiceError) throw known.result
      return known.result
    }
    if (!isReady()) return undefined
    const lookup: Lookup = { expiresAtMs: Infinity }
    this.#lookups.set(topic, lookup)
    lifecycle.spawn('order-lookup', async (signal) => {
      const request = { topic, ids: [], waitMsMax: 0, wantsOrder: true } as const
      const call = {
        scheduledPartition: 0,
        request,
        deadline: { atMs: clock.nowMs() + timeoutMs, signal },
      }
      lookup.result = await new ScheduledClient(cluster, 0)
        .request('describe-scheduled', call)
        .then(
          ({ response }) => response.isOrdered === true,
          (cause: unknown) => sluiceErrorOf(cause, 'the send'),
        )
      lookup.expiresAtMs =
        clock.nowMs() + (lookup.result instanceof SluiceError ? failureMs : resultMs)
      wake()
    })
    return undefined
  }
}
