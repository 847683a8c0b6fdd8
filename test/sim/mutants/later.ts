/** Planted bugs of records for later. */
import { type Mutant } from './mutant.ts'

const later = { scenario: 'later', seedCountMax: 40 } as const

/** Edits of `core/schedule` and `engine/schedule`. */
export const laterMutants: readonly Mutant[] = [
  {
    ...later,
    name: 'records of a transaction that aborted are delivered',
    inGate: true,
    file: 'src/core/schedule/schedule.ts',
    find: 'if (isCommit) this.#enter(id, placing, draft)',
    replacement: 'if (isCommit || id >= 0) this.#enter(id, placing, draft)',
  },
  {
    ...later,
    name: 'a shipment is sent again under another epoch',
    file: 'src/engine/schedule/deliver.ts',
    find: 'epoch: shipment.producerEpoch,',
    replacement: 'epoch: (shipment.producerEpoch += 1),',
  },
  {
    ...later,
    name: 'a new leader takes the shipments of the old one for delivered',
    file: 'src/engine/schedule/deliver.ts',
    find: 'let mayHaveArrived = cargo.isInherited',
    replacement: 'let mayHaveArrived = false; if (cargo.isInherited) return {}',
  },
  {
    ...later,
    name: 'a new leader sends the shipments of the old one without their producer',
    file: 'src/engine/schedule/dispatcher.ts',
    find: 'const cargo = { ...sending,',
    replacement:
      'const cargo = { ...sending, ...(isInherited && { shipment: { ...shipment, producerId: -1 } }),',
  },
  {
    ...later,
    name: 'two shipments have the same epoch',
    file: 'src/engine/schedule/dispatcher.ts',
    find: 'this.#producer.producerEpoch += 1',
    replacement: 'this.#producer.producerEpoch += 0',
  },
  {
    ...later,
    name: 'a record on its way to its topic is cancelled',
    file: 'src/core/schedule/round.ts',
    find: '?.ids.includes(id) === true',
    replacement: '?.ids.includes(-1) === true',
  },
  {
    ...later,
    name: 'a dead letter that may have arrived is cancelled or hurried',
    stagedIn: 'test/unit/engine/schedule/doubt.test.ts',
    file: 'src/core/schedule/round.ts',
    find: 'sparesDoubtful === true && isInDoubt(entry)',
    replacement: 'sparesDoubtful === false && isInDoubt(entry)',
  },
  {
    ...later,
    name: 'a retry forgets that a dead letter may have arrived',
    stagedIn: 'test/unit/engine/schedule/doubt.test.ts',
    file: 'src/core/schedule/judge.ts',
    find: "withDoubt('', isInDoubt(entry))",
    replacement: "''",
  },
  {
    ...later,
    name: 'a cancellation is answered before it is committed',
    file: 'src/engine/schedule/dispatcher.ts',
    find: 'await unlessAborted(proposed.committed, signal)',
    replacement: 'await unlessAborted(Promise.resolve(true), signal)',
  },
  {
    ...later,
    name: 'a round begins before the last one is replayed',
    file: 'src/engine/schedule/dispatcher.ts',
    find: 'if (this.index.position().end < this.#roundEnd) return Infinity',
    replacement: 'if (this.#options.log.highWatermark() < this.#roundEnd) return Infinity',
  },
  {
    ...later,
    name: 'the index has records that are not committed',
    file: 'src/engine/schedule/schedule-replica.ts',
    find: 'const upTo = log.highWatermark()',
    replacement: 'const upTo = log.endOffset()',
  },
  {
    ...later,
    name: 'a restart forgets the shipments that are under way',
    file: 'src/engine/schedule/schedule-index.ts',
    find: '[keyTypes.shipment, keyTypes.held]',
    replacement: '[keyTypes.held]',
  },
  {
    ...later,
    name: 'a restart forgets the records of open transactions',
    file: 'src/engine/schedule/schedule-index.ts',
    find: '[keyTypes.shipment, keyTypes.held]',
    replacement: '[keyTypes.shipment]',
  },
  {
    ...later,
    name: 'a record that is due before all others of its lane is not seen',
    file: 'src/core/schedule/schedule.ts',
    find: 'lane.count === 0 || comparePlaces(place, lane.first) < 0',
    replacement: 'lane.count === 0',
  },
  {
    ...later,
    name: 'a record that its topic refuses is dropped without a dead letter',
    file: 'src/core/schedule/round.ts',
    find: "{ ...entry, kind: 'dead', dueMs: this.#now.timeOfDayMs, reason }",
    replacement: 'undefined',
  },
  {
    ...later,
    name: 'a jump of the clock is believed at once',
    firstSeed: 35,
    file: 'src/core/schedule/schedule-clock.ts',
    find: 'const doubtMs = 30_000',
    replacement: 'const doubtMs = 0',
  },
]
