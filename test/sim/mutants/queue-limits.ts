/** Mutants of order per key, and of the pause, the concurrency, the rate limit and the purge of a share group. */
import { type Mutant } from './mutant.ts'

const share = 'src/features/queues/core/partition'
const dispenser = 'src/features/queues/core/coordinator/permit-dispenser.ts'
const defaults = { scenario: 'limits', seedCountMax: 30 } as const

export const queueLimitMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'limits: one job too many of a key is delivered',
    file: `${share}/key-order.ts`,
    find: 'queue.offsets.length > this.concurrency',
    replacement: 'queue.offsets.length > this.concurrency + 1',
  },
  {
    ...defaults,
    name: 'limits: a new leader delivers records before it has read their keys',
    file: `${share}/ordered-availability.ts`,
    find: 'range.last < indexedTo &&',
    replacement: '',
  },
  {
    ...defaults,
    name: 'limits: stored locks do not count toward the concurrency',
    file: dispenser,
    find: 'runningCount += usage.heldCount',
    replacement: '',
  },
  {
    ...defaults,
    name: 'limits: the permits of other leaders do not count',
    file: dispenser,
    find: 'limit - usedCount - reservedCount',
    replacement: 'limit - usedCount',
  },
  {
    ...defaults,
    name: 'limits: a delivery that has not started does not count toward the rate',
    file: dispenser,
    find: 'startingCount += usage.unstartedCount',
    replacement: '',
  },
  {
    ...defaults,
    name: 'limits: a delivery that has not started does not count toward the rate of its key',
    file: 'src/features/queues/core/coordinator/key-arbiter.ts',
    find: 'rate.max - startedCount - unstartedCount',
    replacement: 'rate.max - startedCount',
  },
  {
    ...defaults,
    name: 'limits: the starts of a key are not stored',
    file: 'src/features/queues/broker/share/share-coordinator.ts',
    find: 'records: [...records, ...starts], reply',
    replacement: 'records, reply',
  },
  {
    ...defaults,
    name: 'limits: a paused group delivers',
    file: 'src/features/queues/broker/share/leader-share-partition.ts',
    find: ` && !this.#claimed.config()['sluice.share.paused']`,
    replacement: '',
  },
]
