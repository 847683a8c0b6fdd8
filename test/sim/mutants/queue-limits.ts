/** Mutants of order per key, and of the pause, the concurrency, the rate limit and the purge of a share group. */
import { type Mutant } from './mutant.ts'

const share = 'src/core/replica/share'
const partition = `${share}/share-partition.ts`
const dispenser = 'src/core/coordinator/share/permit-dispenser.ts'
const defaults = { scenario: 'limits', seedCountMax: 30 } as const
const scripted = 'test/integration/engine/client/queue/limits.test.ts'
const options = 'test/integration/engine/client/queue/option-model.test.ts'
const model = 'test/property/key-order.test.ts'

/** Edits of the share partition leader, the share coordinator and the SDK's queue worker. */
export const queueLimitMutants: readonly Mutant[] = [
  {
    ...defaults,
    seedCountMax: 5,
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
    name: 'limits: a long backoff goes to the retry topic and frees its key',
    file: 'src/engine/client/queue/worker/job.ts',
    find: 'job.isOrdered = response.isOrdered === true',
    replacement: '',
    stagedIn: scripted,
  },
  {
    ...defaults,
    name: 'limits: a late accept frees a key that another member holds',
    file: partition,
    find: 'input.rules.isExclusive === true || inFlight.isUnstarted',
    replacement: 'inFlight.isUnstarted',
    stagedIn: model,
  },
  {
    ...defaults,
    name: 'limits: a return that arrives late unlocks the next delivery',
    file: `${share}/open-ranges.ts`,
    find: ' && (holder.epoch ?? 0) <= (sender.epoch ?? 0)',
    replacement: '',
    stagedIn: scripted,
  },
  {
    ...defaults,
    name: 'limits: a new leader redelivers what a Kafka share consumer may still process',
    file: `${share}/saved-ranges.ts`,
    find: 'isWorker ? waitMs : consumerLockMs',
    replacement: 'isWorker ? waitMs : undefined',
    stagedIn: model,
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
    name: 'limits: a new coordinator forgets the permits and starts of the old one',
    file: 'src/core/coordinator/share/permit-ledger.ts',
    find: 'if (value === undefined) return record',
    replacement: 'return record',
    stagedIn: 'test/unit/core/coordinator/permit-dispenser.test.ts',
  },
  {
    ...defaults,
    name: 'limits: a paused group delivers',
    file: 'src/engine/broker/share/leader-share-partition.ts',
    find: ` && !this.#claimed.config()['sluice.share.paused']`,
    replacement: '',
  },
  {
    ...defaults,
    name: 'limits: a discarded record is delivered again when its lock ends',
    file: partition,
    find: 'inFlight.isDiscarded = true',
    replacement: '',
    stagedIn: model,
  },
  {
    ...defaults,
    name: 'limits: a discard misses the records that were never delivered',
    file: partition,
    find: `if (ack.type === 'discard') this.#advanceTo(ack.last + 1)`,
    replacement: '',
    stagedIn: model,
  },
  {
    ...defaults,
    name: 'options: deduplicated records overtake each other',
    file: 'src/engine/client/producer/key-sequencer.ts',
    find: 'if (step.inFlightCount > 0) return true',
    replacement: '',
    stagedIn: options,
  },
  {
    ...defaults,
    name: 'options: a key runs in two priority levels at once',
    file: 'src/core/coordinator/share/key-arbiter.ts',
    find: 'usedCount < concurrency',
    replacement: 'true',
    stagedIn: options,
  },
  {
    ...defaults,
    name: 'options: retention deletes unfinished jobs',
    file: 'src/core/replica/retention-plan.ts',
    find: ' && segment.next <= spareFrom',
    replacement: '',
    stagedIn: options,
  },
]
