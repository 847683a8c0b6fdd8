/** Tests the transaction state machine: commits, aborts, retries, fencing, timeouts and epoch exhaustion. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { partitionIndex } from '../../../../../src/base/id.ts'
import {
  producerEpochMax,
  type ProducerIdentity,
} from '../../../../../src/protocol/core/api/producer-ids.ts'
import { transactionStates } from '../../../../../src/protocol/core/api/transactions.ts'
import { encodeRecord } from '../../../../../src/protocol/kafka/core/records.ts'
import { transactionRecords } from '../../../../../src/protocol/kafka/core/schemas/transaction-records.ts'
import { type TransactionRecord } from '../../../../../src/log/coordinators/core/transaction/transaction.ts'
import { transactionCodec } from '../../../../../src/log/coordinators/core/transaction/transaction-codec.ts'
import {
  type NextTransaction,
  TransactionStateMachine,
} from '../../../../../src/log/coordinators/core/transaction/transaction-state-machine.ts'
import { type Decision } from '../../../../../src/log/state-machine/core/state-machine.ts'
import { offset } from '../../../../../src/base/id.ts'

const transactionalId = 'billing'
const orders = [{ topic: 'orders', partitions: [partitionIndex(0)] }]

/** Computes ages from a single clock that never jumps. */
const ageAt = (nowMs: number) => (_key: string, storedAtMs: number) => nowMs - storedAtMs

/** Runs a `TransactionStateMachine` whose decisions commit immediately. */
class Coordinator {
  readonly machine = new TransactionStateMachine()
  readonly log: TransactionRecord[] = []
  nowMs = 0

  execute<T>(
    decide: (machine: TransactionStateMachine, nowMs: number) => Decision<TransactionRecord, T>,
  ): T | string {
    const decision = decide(this.machine, this.nowMs)
    if (!decision.ok) return decision.code
    for (const record of decision.records) {
      this.log.push(record)
      this.machine.replay(record)
    }
    return decision.reply(offset(0))
  }

  init(newProducerId = 7, current?: ProducerIdentity) {
    const request = { transactionalId, timeoutMs: 1000, newProducerId, ...(current && { current }) }
    return this.execute((machine, nowMs) => machine.decideInit(request, nowMs))
  }

  add(producerEpoch: number, producerId = 7) {
    const request = { transactionalId, producerId, producerEpoch, topics: orders }
    return this.execute((machine, nowMs) => machine.decideAdd(request, nowMs))
  }

  end(producerEpoch: number, isCommit = true, { producerId = 7, raisesEpoch = true } = {}) {
    const of = { transactionalId, producerId, producerEpoch }
    const request = { ...of, isCommit, raisesEpoch, newProducerId: 8 }
    return this.execute((machine, nowMs) => machine.decideEnd(request, nowMs))
  }

  /** Sets the epoch of a newly initialized producer. */
  skipTo(producerEpoch: number): void {
    const first = present(this.machine.last(transactionalId), 'a producer')
    const resumableFrom = { producerId: first.producerId, producerEpoch }
    this.machine.replay({ transactionalId, value: { ...first, producerEpoch, resumableFrom } })
  }

  /** Completes the prepared transactions, as if all their markers were written. */
  complete(next?: NextTransaction): void {
    for (const ending of this.machine.ending())
      this.execute((machine, nowMs) => machine.decideComplete(ending, nowMs, next))
  }
}

test('a transaction ends in two steps, and the next one uses the next epoch', () => {
  const coordinator = new Coordinator()
  expect(coordinator.init()).toEqual({ producerId: 7, producerEpoch: 0 })
  expect(coordinator.add(0)).toEqual({})
  expect(coordinator.end(0)).toEqual({ producerId: 7, producerEpoch: 1 })
  expect(coordinator.machine.ending()).toEqual([
    {
      transactionalId,
      producerId: 7,
      producerEpoch: 1,
      isCommit: true,
      hasNewEpoch: true,
      topics: orders,
    },
  ])
  expect(coordinator.add(1)).toBe('CONCURRENT_TRANSACTIONS')
  coordinator.complete()
  expect(coordinator.machine.describe(transactionalId)?.state).toBe('complete-commit')
  expect(coordinator.add(1)).toEqual({})
})

test('completing a transaction and beginning the next share one record', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  coordinator.add(0)
  coordinator.end(0)
  const recordCount = coordinator.log.length
  coordinator.complete({ topics: orders, startedAtMs: 5 })
  expect(coordinator.log).toHaveLength(recordCount + 1)
  const begun = { state: 'ongoing', producerEpoch: 1, topics: orders, startedAtMs: 5 }
  expect(coordinator.machine.describe(transactionalId)).toMatchObject(begun)
  expect(coordinator.end(1)).toEqual({ producerId: 7, producerEpoch: 2 })
})

test('a new coordinator assumes that the next transaction may have begun in the previous one’s partitions', () => {
  const begun = (): Coordinator => {
    const coordinator = new Coordinator()
    coordinator.init()
    coordinator.add(0)
    coordinator.end(0)
    expect(coordinator.end(1)).toBe('CONCURRENT_TRANSACTIONS')
    coordinator.complete('unknown')
    expect(coordinator.end(0)).toEqual({ producerId: 7, producerEpoch: 1 })
    return coordinator
  }
  const committed = begun()
  expect(committed.end(1)).toEqual({ producerId: 7, producerEpoch: 2 })
  expect(committed.machine.ending()).toMatchObject([{ isCommit: true, topics: orders }])
  const replaced = begun()
  expect(replaced.init()).toBe('aborting')
  expect(replaced.machine.ending()).toMatchObject([{ isCommit: false, topics: orders }])
  const timedOut = begun()
  timedOut.nowMs = 1000
  expect(timedOut.execute((machine, nowMs) => machine.decideTimeouts(ageAt(nowMs), nowMs))).toEqual(
    [transactionalId],
  )
})

test('a retried EndTxn gets the same response', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  coordinator.add(0)
  const response = coordinator.end(0)
  expect(coordinator.end(0)).toEqual(response)
  coordinator.complete()
  expect(coordinator.end(0)).toEqual(response)
  expect(coordinator.end(0, false)).toBe('PRODUCER_FENCED')
})

test.each([0, producerEpochMax - 1])(
  'a retried InitProducerId from epoch %i gets the same response until another instance initializes',
  (producerEpoch) => {
    const coordinator = new Coordinator()
    coordinator.init()
    const first = { ...coordinator.log[0]?.value, producerEpoch }
    coordinator.machine.replay({ transactionalId, value: first } as TransactionRecord)
    const current = { producerId: 7, producerEpoch }
    const next = coordinator.init(8, current)
    expect(next).toEqual(
      producerEpoch === 0
        ? { producerId: 7, producerEpoch: 1 }
        : { producerId: 8, producerEpoch: 0 },
    )
    expect(coordinator.init(9, current)).toEqual(next)
    coordinator.init(10)
    expect(coordinator.init(11, current)).toBe('PRODUCER_FENCED')
    expect(coordinator.init(11, next as ProducerIdentity)).toBe('PRODUCER_FENCED')
  },
)

test('a new instance with the same transactional ID fences the old one and aborts its open transaction', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  coordinator.add(0)
  expect(coordinator.init()).toBe('aborting')
  expect(coordinator.end(0)).toBe('PRODUCER_FENCED')
  expect(coordinator.init()).toBe('CONCURRENT_TRANSACTIONS')
  expect(coordinator.machine.ending()[0]?.isCommit).toBe(false)
  coordinator.complete()
  expect(coordinator.init()).toEqual({ producerId: 7, producerEpoch: 2 })
  expect(coordinator.add(0)).toBe('PRODUCER_FENCED')
})

test('an open transaction is aborted after its timeout, and its producer can no longer commit it', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  coordinator.add(0)
  coordinator.nowMs = 999
  expect(
    coordinator.execute((machine, nowMs) => machine.decideTimeouts(ageAt(nowMs), nowMs)),
  ).toEqual([])
  coordinator.nowMs = 1000
  expect(
    coordinator.execute((machine, nowMs) => machine.decideTimeouts(ageAt(nowMs), nowMs)),
  ).toEqual([transactionalId])
  coordinator.complete()
  expect(coordinator.end(0)).toBe('PRODUCER_FENCED')
})

test('a producer ID whose epochs are exhausted is replaced', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  const last = { ...coordinator.log[0]?.value, producerEpoch: producerEpochMax - 1 }
  coordinator.machine.replay({ transactionalId, value: last } as TransactionRecord)
  coordinator.add(producerEpochMax - 1)
  const next = { producerId: 8, producerEpoch: 0 }
  expect(coordinator.end(producerEpochMax - 1)).toEqual(next)
  expect(coordinator.end(producerEpochMax - 1)).toEqual(next)
  expect(coordinator.add(0, 8)).toBe('CONCURRENT_TRANSACTIONS')
  coordinator.complete()
  expect(coordinator.end(producerEpochMax - 1)).toEqual(next)
  expect(coordinator.add(0, 8)).toEqual({})
})

test('records survive an encoding round trip', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  coordinator.add(0)
  coordinator.end(0)
  coordinator.complete()
  coordinator.init(8, { producerId: 7, producerEpoch: 1 })
  for (const record of [...coordinator.log, { transactionalId }])
    expect(transactionCodec.decode(transactionCodec.encode(record))).toEqual(record)
})

test('an abort before the first record arrives bumps the epoch, which fences that record', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  expect(coordinator.end(0, false)).toEqual({ producerId: 7, producerEpoch: 1 })
  expect(coordinator.end(0, false)).toEqual({ producerId: 7, producerEpoch: 1 })
  expect(coordinator.end(1, false)).toBe('CONCURRENT_TRANSACTIONS')
  coordinator.complete()
  expect(coordinator.add(0)).toBe('PRODUCER_FENCED')
  coordinator.add(1)
  coordinator.end(1)
  coordinator.complete()
  expect(coordinator.end(2, false)).toEqual({ producerId: 7, producerEpoch: 3 })
})

test('a producer of transaction version 1 keeps its epoch', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  coordinator.add(0)
  const end = () => coordinator.end(0, true, { raisesEpoch: false })
  expect(end()).toEqual({ producerId: 7, producerEpoch: 0 })
  expect(end()).toBe('CONCURRENT_TRANSACTIONS')
  coordinator.complete()
  expect(end()).toEqual({ producerId: 7, producerEpoch: 0 })
})

test('an idle transactional ID expires, but one with an open transaction does not', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  coordinator.add(0)
  const expire = () =>
    coordinator.execute((machine, nowMs) => machine.decideExpire(100, ageAt(nowMs)))
  coordinator.nowMs = 500
  expect(expire()).toBe(0)
  coordinator.end(0)
  coordinator.complete()
  coordinator.nowMs = 600
  expect(expire()).toBe(1)
  expect(coordinator.add(1)).toBe('INVALID_PRODUCER_ID_MAPPING')
})

test('in any order of requests, epochs never decrease, outcomes are final, and replay gives the same state', async () => {
  const call = fc.oneof(
    fc.constant({ type: 'init' } as const),
    fc.record({ type: fc.constant('add' as const), by: fc.nat(2) }),
    fc.record({ type: fc.constant('end' as const), by: fc.nat(2), isCommit: fc.boolean() }),
    fc.record({ type: fc.constant('complete' as const), isKnown: fc.boolean() }),
    fc.constant({ type: 'time-out' } as const),
  )
  await fc.assert(
    fc.property(fc.array(call, { maxLength: 40 }), (calls) => {
      const coordinator = new Coordinator()
      coordinator.init()
      let epoch = 0
      for (const each of calls) {
        const before = coordinator.machine.last(transactionalId)
        const by = Math.max(0, epoch - ('by' in each ? each.by : 0))
        if (each.type === 'init') coordinator.init()
        if (each.type === 'add' && coordinator.add(by) instanceof Object) expect(by).toBe(epoch)
        if (each.type === 'end') coordinator.end(by, each.isCommit)
        if (each.type === 'complete') coordinator.complete(each.isKnown ? undefined : 'unknown')
        if (each.type === 'time-out') {
          coordinator.nowMs += 1000
          coordinator.execute((machine, nowMs) => machine.decideTimeouts(ageAt(nowMs), nowMs))
        }
        const after = coordinator.machine.last(transactionalId)
        expect(after?.producerEpoch).toBeGreaterThanOrEqual(epoch)
        if (before?.state === 'prepare-commit') expect(after?.state).toMatch(/-commit$/)
        if (before?.state === 'prepare-abort') expect(after?.state).toMatch(/-abort$/)
        epoch = after?.producerEpoch ?? 0
      }
      const replayed = new TransactionStateMachine()
      const newest = coordinator.log.at(-1)
      if (newest !== undefined) replayed.replay(newest) // Compaction leaves one record per transactional ID.
      expect(replayed.describe(transactionalId)).toEqual(
        coordinator.machine.describe(transactionalId),
      )
    }),
  )
})

test('a fenced producer does not learn its successor’s outcome or epoch after the producer ID is replaced', () => {
  const coordinator = new Coordinator()
  coordinator.init()
  coordinator.skipTo(producerEpochMax - 1)
  expect(coordinator.init(8)).toEqual({ producerId: 8, producerEpoch: 0 })
  coordinator.add(0, 8)
  coordinator.end(0, true, { producerId: 8 })
  expect(coordinator.end(producerEpochMax - 1)).toBe('PRODUCER_FENCED')
})

test('a record without the tagged fields lets a producer recover from a timeout', () => {
  const coordinator = new Coordinator()
  const value = {
    producerId: 7,
    producerEpoch: 3,
    transactionTimeoutMs: 1000,
    transactionStatus: transactionStates.indexOf('complete-abort'),
    transactionPartitions: [],
    transactionLastUpdateTimestampMs: 0,
    transactionStartTimestampMs: 0,
    clientTransactionVersion: 1,
  }
  const key = { transactionalId }
  const bytes = encodeRecord(transactionRecords, { type: 'transaction-log', key, value })
  coordinator.machine.replay(present(transactionCodec.decode(bytes), 'a record'))
  expect(coordinator.init(8, { producerId: 7, producerEpoch: 1 })).toBe('PRODUCER_FENCED')
  expect(coordinator.init(8, { producerId: 7, producerEpoch: 2 })).toEqual({
    producerId: 7,
    producerEpoch: 3,
  })
})

test('in any history, the newest instance can get an epoch and no older instance can', async () => {
  const step = fc.record({
    type: fc.constantFrom('start', 'resume', 'add', 'end', 'complete', 'timeout', 'abort'),
    age: fc.nat(1),
    isLost: fc.boolean(),
    flag: fc.boolean(),
  })
  const firstEpoch = fc.constantFrom(0, producerEpochMax - 3, producerEpochMax - 1)
  await fc.assert(
    fc.property(firstEpoch, fc.array(step, { maxLength: 30 }), (producerEpoch, steps) => {
      const coordinator = new Coordinator()
      coordinator.init()
      coordinator.skipTo(producerEpoch)
      let lastProducerId = 7
      /**
       * The producer ID and epoch of each instance, newest first. Undefined for an instance that is still waiting for
       * its first epoch.
       */
      const held: (ProducerIdentity | undefined)[] = [{ producerId: 7, producerEpoch }]
      for (const { type, age, isLost, flag } of steps) {
        const own = held[age]
        let response: unknown
        if (type === 'start') {
          response = coordinator.init(++lastProducerId)
          if (response === 'CONCURRENT_TRANSACTIONS') continue
          held.unshift(typeof response === 'string' ? undefined : (response as ProducerIdentity))
        } else if (type === 'complete') coordinator.complete(flag ? 'unknown' : undefined)
        else if (type === 'timeout')
          coordinator.execute((machine) => machine.decideTimeouts(() => Infinity, 0))
        else if (type === 'abort')
          coordinator.execute((machine) => machine.decideAbort(transactionalId, 0))
        else if (own !== undefined) {
          const end = { ...own, transactionalId, isCommit: flag, raisesEpoch: true }
          const newProducerId = ++lastProducerId
          if (type === 'add') response = coordinator.add(own.producerEpoch, own.producerId)
          if (type === 'resume') response = coordinator.init(newProducerId, own)
          if (type === 'end')
            response = coordinator.execute((machine) =>
              machine.decideEnd({ ...end, newProducerId, acceptsEarlierAbort: true }, 0),
            )
          if (age > 0) expect(response).toMatch(/^(PRODUCER_FENCED|INVALID_PRODUCER_ID_MAPPING)$/)
          else if (type === 'resume') expect(response).not.toBe('PRODUCER_FENCED')
          if (type !== 'add' && typeof response === 'object' && !isLost)
            held[age] = response as ProducerIdentity
        }
      }
    }),
    { numRuns: 1000 },
  )
})

test('a producer from before KIP-890 can abort its first transaction before it has sent anything', () => {
  const coordinator = new Coordinator()
  const identity = coordinator.init()
  expect(coordinator.end(0, true, { raisesEpoch: false })).toBe('INVALID_TXN_STATE')
  expect(coordinator.end(0, false, { raisesEpoch: false })).toEqual(identity)
  expect(coordinator.add(0)).toEqual({})
})
