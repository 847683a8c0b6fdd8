/** Planted bugs of share groups: no record may be lost, come back when it is done, or be in two hands. */
import { type Mutant } from './mutant.ts'

const partition = 'src/core/replica/share/share-partition.ts'
const states = 'src/core/coordinator/share/share-states.ts'
const leader = 'src/engine/broker/share'
const worker = 'src/engine/client/queue'
const found = { scenario: 'queues', seedCountMax: 20 } as const

/** Planted into the decisions of a partition's leader, into the way to their store, and into the SDK's worker. */
export const queueMutants: readonly Mutant[] = [
  {
    ...found,
    seedCountMax: 3,
    inGate: true,
    name: 'a record that comes again has the count that it had',
    file: partition,
    find: 'stretch.deliveryCount += 1',
    replacement: '',
  },
  {
    ...found,
    name: 'a released record is done',
    file: partition,
    find: `      case 'accept':\n`,
    replacement: `      case 'accept':\n      case 'release':\n`,
  },
  {
    ...found,
    name: 'a lock ends after a tenth of its time',
    file: partition,
    find: 'untilMs: rules.nowMs + holder.lockMs } as const',
    replacement: 'untilMs: rules.nowMs + holder.lockMs / 10 } as const',
  },
  {
    ...found,
    name: 'a renewed lock lasts no longer',
    file: partition,
    find: 'stretch.untilMs = rules.nowMs + holder.lockMs',
    replacement: '',
  },
  {
    ...found,
    name: 'a record whose lock has ended is done',
    file: partition,
    find: 'return !isOver || this.#fail(stretch, 0, rules)',
    replacement: 'return !isOver',
  },
  {
    ...found,
    name: 'a member that leaves frees the records of all others',
    file: partition,
    find: 'if (stretch.holder?.memberId !== memberId) return true',
    replacement: 'if (stretch.holder === undefined) return true',
  },
  {
    ...found,
    name: 'a new leader forgets the records that were in flight',
    file: partition,
    find: '.filter(({ first }) => first < this.#cursor)',
    replacement: `.filter(({ phase }) => phase !== 'held')`,
  },
  {
    ...found,
    name: 'a new leader counts deliveries anew',
    file: partition,
    find: 'last: Math.min(last, this.#cursor - 1), deliveryCount }',
    replacement: 'last, deliveryCount: 0 }',
  },
  {
    ...found,
    name: 'a new leader begins at the start of the log',
    file: states,
    find: 'stored ?? initialState(asked, firstCountOf(asked.topicId))',
    replacement: 'initialState(asked, firstCountOf(asked.topicId))',
  },
  {
    ...found,
    name: 'a save is answered and not written',
    file: states,
    find: 'if (sequence > stored.sequence)',
    replacement: 'if (sequence > stored.sequence + 10)',
  },
  {
    ...found,
    seedCountMax: 60,
    name: 'a save that failed counts as done',
    file: `${leader}/led-share.ts`,
    find: 'if (version <= this.#savedVersion) return undefined',
    replacement: 'if (version <= this.#savedVersion || this.#failure) return undefined',
  },
  {
    ...found,
    name: 'a member is answered before the save',
    file: `${leader}/led-share.ts`,
    find: 'if (version <= this.#savedVersion) return undefined',
    replacement: 'if (version >= 0) return undefined',
  },
  {
    ...found,
    name: 'a worker accepts what it hands back',
    file: `${worker}/job-work.ts`,
    find: `export const handBack: Verdict = { type: 'return' }`,
    replacement: `export const handBack: Verdict = { type: 'accept' }`,
  },
  {
    ...found,
    name: 'a worker rejects a record without a dead letter',
    file: `${worker}/job-work.ts`,
    find: 'await this.#failures.giveUp(read, failure, this.#parts.producer())',
    replacement: '',
  },
  {
    ...found,
    name: 'a reset of offsets is carried out again when its first try arrives late',
    file: `${leader}/share-keeper.ts`,
    find: 'this.#changes.get(changeId) === true',
    replacement: 'false',
    stagedIn: 'test/unit/engine/broker/share/share-keeper.test.ts',
  },
  {
    ...found,
    name: 'a former leader cuts a state to the end of its dropped log when its claim is answered',
    stagedIn: 'test/unit/engine/broker/share/led-group.test.ts',
    file: 'src/engine/broker/share/led-group.ts',
    find: 'if (hosted.state.leader() !== leader || hosted.isDropped()) continue',
    replacement: '',
  },
]
