/** Works around two busy loops in kafkajs 2.2.4, which would take the CPU from every other client of a soak run. */
import { createRequire } from 'node:module'

interface RequestQueue {
  readonly pending: readonly unknown[]
  scheduleCheckPendingRequests: (this: RequestQueue) => void
}

interface Runner {
  readonly running: boolean
  fetch: (this: Runner, nodeId: string) => Promise<unknown>
}

const load = createRequire(import.meta.url)

export function patchKafkajs(): void {
  // Each connection checks its request queue every millisecond, even while the queue is empty.
  const queue = (load('kafkajs/src/network/requestQueue') as { prototype: RequestQueue }).prototype
  const schedule = queue.scheduleCheckPendingRequests
  queue.scheduleCheckPendingRequests = function () {
    if (this.pending.length > 0) schedule.call(this)
  }

  // A consumer that stops while the set of brokers changes starts new fetchers, which then spin without yielding.
  const runner = (load('kafkajs/src/consumer/runner') as { prototype: Runner }).prototype
  const { fetch } = runner
  runner.fetch = async function (nodeId) {
    if (!this.running) throw new Error('the consumer has stopped')
    return fetch.call(this, nodeId)
  }
}
