/** Planted bugs of idempotence: the cluster simulation must see a duplicate, a loss or a wrong order. */
import { type Mutant } from './mutant.ts'

const state = 'src/core/replica/producer-state.ts'
const producers = 'src/engine/partitions/partition-producers.ts'
const found = { scenario: 'cluster', seedCountMax: 60 } as const

/** On the broker and in the SDK. */
export const idempotenceMutants: readonly Mutant[] = [
  {
    ...found,
    name: 'a follower does not remember the producers of what it appends, so that fail-over loses them',
    file: 'src/engine/partitions/hosted-partition.ts',
    find: `    const durable = this.log.appendFetched(bytes)
    this.producers.appended(bytes)`,
    replacement: `    const durable = this.log.appendFetched(bytes)
    const blank = bytes.slice()
    for (let at = 0; at < blank.length; at += 12 + new DataView(blank.buffer).getInt32(at + 8))
      blank.fill(255, at + 43, at + 51)
    this.producers.appended(blank)`,
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/idempotence.test.ts',
  },
  {
    ...found,
    name: 'what a producer sends again is appended again',
    firstSeed: 8,
    file: 'src/engine/broker/handlers/produce.ts',
    find: `if (verdict.type === 'accept') return 'new'`,
    replacement: `if (verdict.type !== 'refuse') return 'new'`,
  },
  {
    ...found,
    name: 'a new epoch of a producer is taken for its old one',
    file: state,
    find: 'if (claim.producerEpoch > known.epoch)',
    replacement: 'if (claim.producerEpoch > known.epoch + 99)',
  },
  {
    ...found,
    name: 'sequences are not compared: whatever is no duplicate is next',
    file: state,
    find: '?? outOfOrder(claim, next)',
    replacement: `?? { type: 'accept' }`,
    firstSeed: 1007,
    seedCountMax: 10,
  },
  {
    ...found,
    name: 'the producers of what was cut off stay remembered',
    file: producers,
    find: `    this.#generation += 1
    this.#state = undefined`,
    replacement: '    this.#state?.skipTo(this.#log.endOffset())',
    firstSeed: 1024,
    seedCountMax: 10,
  },
  {
    ...found,
    name: 'the producers of a log are not looked for when it is opened',
    file: producers,
    find: '      const state = this.#newestState()\n',
    replacement: '      const state = new ProducerState(this.#log.endOffset(), true)\n',
  },
  {
    name: 'the transactions behind a damaged range are not read',
    file: producers,
    find: 'Math.min(range.next, this.#log.endOffset())',
    replacement: 'this.#log.endOffset()',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/partitions/partition-producers.test.ts',
  },
  {
    name: 'a snapshot that a cut has removed counts as saved',
    file: producers,
    find: 'isKept && this.#savedEnd',
    replacement: '(isKept || !isKept) && this.#savedEnd',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/partitions/partition-producers.test.ts',
  },
  {
    name: 'the last stable offset lies below the start of the log',
    file: producers,
    find: 'Math.max(start, Math.min(stable',
    replacement: 'Math.max(start * 0, Math.min(stable',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/replica-transactions.test.ts',
  },
]
