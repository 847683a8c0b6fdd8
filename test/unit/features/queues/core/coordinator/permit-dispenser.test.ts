/** Tests the permits of a share group through repeated requests, new claims and changes of the coordinator. */
import { expect, test } from 'vitest'
import { epoch, nodeId, offset, partitionIndex, topicId } from '../../../../../../src/base/id.ts'
import { PermitDispenser } from '../../../../../../src/features/queues/core/coordinator/permit-dispenser.ts'
import {
  advanceStarts,
  type Starts,
} from '../../../../../../src/features/queues/core/coordinator/permit-ledger.ts'
import {
  type ShareCoordinatorRecord,
  shareStateCodec,
  ShareStateMachine,
} from '../../../../../../src/features/queues/core/coordinator/share-state-machine.ts'
import {
  encodeShare,
  initialShare,
} from '../../../../../../src/features/queues/core/partition/saved-share.ts'
import {
  type Decision,
  type KeyedRecord,
} from '../../../../../../src/log/state-machine/core/state-machine.ts'

const [groupId, topic] = ['g', topicId('AAAAAAAAAAAAAAAAAAAAAg')]
const hourMs = 3_600_000

class Coordinator {
  nowMs = 0
  wallMs = 0
  machine = new ShareStateMachine()
  #permits = new PermitDispenser()
  readonly #log: KeyedRecord[] = []
  readonly #limits

  constructor(limits: { concurrency?: number; rateMax?: number; rateIntervalMs?: number }) {
    this.#limits = {
      brokerId: nodeId(1),
      concurrency: 0,
      rateMax: 0,
      rateIntervalMs: 1000,
      ...limits,
    }
    for (const partition of [0, 1]) this.claim(partition, 'first')
  }

  claim(partition: number, claimId: string): void {
    const start = { startOffset: offset(0), logStartOffset: offset(0), partitionCount: 2 }
    const partitions = [
      { topicId: topic, partition: partitionIndex(partition), leaderEpoch: epoch(0), ...start },
    ]
    this.apply(this.machine.decideClaim({ groupId, claimId, partitions }))
  }

  /** Requests 10 permits, keeps none, and returns the grant. */
  ask(partition: number, sequence: number, startedCount = 0): number | undefined {
    const state = encodeShare({ ...initialShare(0), startedCount })
    const save = {
      topicId: topic,
      partition: partitionIndex(partition),
      claimId: 'first',
      sequence,
      state,
      keptPermitCount: 0,
      wantedPermitCount: 10,
    }
    const request = { groupId, partitions: [save], limits: this.#limits }
    const context = { nowMs: this.nowMs, wallMs: this.wallMs, topicExists: () => true }
    return this.apply(this.#permits.decideSave(this.machine, request, context)).grantedCounts?.[0]
  }

  /** The next coordinator has only the log, and an unrelated monotonic clock. */
  failOver(): void {
    this.machine = new ShareStateMachine()
    this.#permits = new PermitDispenser()
    this.nowMs += 100 * hourMs
    for (const record of this.#log.flatMap((one) => shareStateCodec.decode(one) ?? []))
      this.machine.replay(record)
  }

  apply<T>(decision: Decision<ShareCoordinatorRecord, T>): T {
    if (!decision.ok) throw new Error(decision.message)
    for (const record of decision.records) {
      this.#log.push(shareStateCodec.encode(record))
      this.machine.replay(record)
    }
    return decision.reply(offset(0))
  }
}

test('a grant survives the coordinator, is repeated for the same request, and ends with its claim', () => {
  const coordinator = new Coordinator({ concurrency: 3 })
  expect(coordinator.ask(0, 2)).toBe(3)
  coordinator.failOver()
  expect([coordinator.ask(1, 1), coordinator.ask(0, 2), coordinator.ask(0, 1)]).toEqual([0, 3, 0])
  coordinator.claim(0, 'second')
  expect([coordinator.ask(0, 3), coordinator.ask(1, 2)]).toEqual([0, 3])
})

test('the partition that has waited longest gets a freed permit, unless its leader has stopped requesting permits', () => {
  const coordinator = new Coordinator({ concurrency: 1 })
  expect([coordinator.ask(0, 1), coordinator.ask(1, 1), coordinator.ask(0, 2)]).toEqual([1, 0, 0])
  coordinator.nowMs += 3000
  expect(coordinator.ask(0, 3)).toBe(1)
})

test.each([
  { intervalMs: 1000, wallMs: 10 * hourMs, waitMs: 1000 },
  { intervalMs: hourMs, wallMs: -hourMs, waitMs: hourMs },
  { intervalMs: hourMs, wallMs: hourMs / 2, waitMs: hourMs / 2 + 60_000 },
])(
  'a new coordinator whose wall clock is at $wallMs counts starts for $waitMs ms of $intervalMs',
  ({ intervalMs, wallMs, waitMs }) => {
    const coordinator = new Coordinator({ rateMax: 5, rateIntervalMs: intervalMs })
    expect([coordinator.ask(0, 1), coordinator.ask(0, 2, 5)]).toEqual([5, 0])
    coordinator.failOver()
    coordinator.wallMs = wallMs
    expect(coordinator.ask(0, 3, 5)).toBe(0)
    coordinator.nowMs += waitMs
    expect(coordinator.ask(0, 4, 5)).toBe(0)
    coordinator.nowMs += 1
    expect(coordinator.ask(0, 5, 5)).toBe(5)
  },
)

test('deleting a group deletes its permits', () => {
  const coordinator = new Coordinator({ concurrency: 1 })
  coordinator.ask(0, 1)
  expect(coordinator.machine.ledgerOf(groupId)).toBeDefined()
  coordinator.apply(coordinator.machine.decideReset({ groupId, partitions: [], forgetsAll: true }))
  coordinator.failOver()
  expect(coordinator.machine.ledgerOf(groupId)).toBeUndefined()
})

test('a steady stream of starts is stored in a few entries, which count at most 1/32 too many and never too few', () => {
  let starts: readonly Starts[] = []
  for (let atMs = 0; atMs < 3000; atMs++) {
    starts = advanceStarts(starts, { elapsedMs: 1, intervalMs: 1000, count: 1 })
    const excess = starts.reduce((sum, { count }) => sum + count, 0) - Math.min(atMs + 1, 1001)
    expect(starts.length <= 65 && excess >= 0 && excess <= 1000 / 32).toBe(true)
  }
})
