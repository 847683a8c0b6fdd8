/** Mutants of share groups. A record must never be lost, redelivered after completion, or acquired by two members. */
import { type Mutant } from './mutant.ts'

const partition = 'src/features/queues/core/partition/share-partition.ts'
const states = 'src/features/queues/core/coordinator/share-state-machine.ts'
const leader = 'src/features/queues/broker/share'
const worker = 'src/features/queues/client/worker'
const defaults = { scenario: 'queues', seedCountMax: 20 } as const
const jobs = { scenario: 'jobs', seedCountMax: 10 } as const
const retries = { scenario: 'retries', seedCountMax: 10 } as const

export const queueMutants: readonly Mutant[] = [
  {
    ...defaults,
    seedCountMax: 3,
    inGate: true,
    name: 'the delivery count is not incremented',
    file: partition,
    find: 'inFlight.deliveryCount += 1',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a released record is treated as accepted',
    file: partition,
    find: `      case 'accept':\n`,
    replacement: `      case 'accept':\n      case 'release':\n`,
  },
  {
    ...defaults,
    name: 'an acquisition lock expires after a tenth of its duration',
    file: partition,
    find: 'rules.nowMs + acquirer.holder.lockMs',
    replacement: 'rules.nowMs + acquirer.holder.lockMs / 10',
  },
  {
    ...defaults,
    name: 'renewing an acquisition lock does not extend it',
    file: partition,
    find: 'inFlight.untilMs = rules.nowMs + holder.lockMs',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a record whose acquisition lock expires is treated as complete',
    file: partition,
    find: 'return !isExpired || this.#fail(inFlight, 0, rules)',
    replacement: 'return !isExpired',
  },
  {
    ...defaults,
    name: 'a leaving member releases the records of all other members',
    file: partition,
    find: 'if (inFlight.holder?.memberId !== memberId) return true',
    replacement: 'if (inFlight.holder === undefined) return true',
  },
  {
    ...defaults,
    name: 'a new leader forgets the records that were in flight',
    file: partition,
    find: '.filter(({ first }) => first < this.#cursor)',
    replacement: `.filter(({ phase }) => phase !== 'held')`,
  },
  {
    ...defaults,
    name: 'a new leader resets the delivery counts',
    file: 'src/features/queues/core/partition/share-partition.ts',
    find: 'range.deliveryCount = deliveryCount',
    replacement: `range.deliveryCount = phase === 'held' ? 1 : 0`,
  },
  {
    ...defaults,
    name: 'a new leader ignores the stored share state and starts from the beginning',
    file: states,
    find: 'stored ?? initialState(requested, firstCountOf(requested.topicId))',
    replacement: 'initialState(requested, firstCountOf(requested.topicId))',
  },
  {
    ...defaults,
    name: 'a share state write is acknowledged but not stored',
    file: states,
    find: 'if (sequence > stored.sequence)',
    replacement: 'if (sequence > stored.sequence + 10)',
  },
  {
    ...defaults,
    seedCountMax: 60,
    name: 'a failed share state write is treated as successful',
    file: `${leader}/leader-share-partition.ts`,
    find: 'if (version <= this.#savedVersion) return undefined',
    replacement: 'if (version <= this.#savedVersion || this.#failure) return undefined',
  },
  {
    ...defaults,
    name: 'a member gets its response before the share state is stored',
    file: `${leader}/leader-share-partition.ts`,
    find: 'if (version <= this.#savedVersion) return undefined',
    replacement: 'if (version >= 0) return undefined',
  },
  {
    ...defaults,
    name: 'a worker accepts the records that it should return',
    file: `${worker}/job-processor.ts`,
    find: "export const returnUncounted: AckDecision = { type: 'return' }",
    replacement: "export const returnUncounted: AckDecision = { type: 'accept' }",
  },
  {
    ...defaults,
    name: 'a worker rejects a record without dead-lettering it',
    file: `${worker}/job-processor.ts`,
    find: 'await this.#failures.giveUp(read, { ...failure, jobId }, { send })',
    replacement: '',
  },
  {
    ...jobs,
    name: 'jobs: a job that was cancelled in a long backoff runs when its retry is due',
    file: `${worker}/job-reporter.ts`,
    find: "return (seen.state === 'cancelled' || isLeftToFlow) &&",
    replacement: 'return false &&',
  },
  {
    ...jobs,
    name: 'jobs: the handler of a cancelled job is not aborted',
    file: `${worker}/worker-partition.ts`,
    find: 'if (!job.isAborted()) job.abort(',
    replacement: 'if (false) job.abort(',
  },
  {
    ...retries,
    name: 'retries: a job of a deleted topic is run by the topic that takes its name',
    file: `${worker}/job-processor.ts`,
    find: 'if (current?.id === oldId) return undefined',
    replacement: 'if (current !== undefined) return undefined',
  },
]
