/**
 * No stored state and no request fails an assertion of the controller or a coordinator. The states are arbitrary, and most of
 * them break the invariants, as a log of another release or a compacted log might.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { PersistentMap } from '../../src/base/persistent-map.ts'
import { transactionStates } from '../../src/protocol/core/api/transactions.ts'
import { parseSettings } from '../../src/config/parse.ts'
import { planChange } from '../../src/cluster/controller/core/replication/plan-change.ts'
import { assertSafeStep, reconcile } from '../../src/log/coordinators/core/group/reconcile.ts'
import { TransactionStateMachine } from '../../src/log/coordinators/core/transaction/transaction-state-machine.ts'
import { emptyImage } from '../../src/cluster/metadata/core/image/empty.ts'

const runs = { numRuns: 2000 }
const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 })
const rarely = fc.nat(5).map((value) => value === 0)

test('planChange accepts any partition, any brokers and any intent', async () => {
  const id = fc.integer({ min: 1, max: 4 })
  const ids = fc.shuffledSubarray([1, 2, 3, 4])
  const assignment = fc.record({
    replicas: ids,
    directories: fc.constant(['d', 'd', 'd', 'd']),
    addingReplicas: fc.subarray([3, 4]),
    removingReplicas: fc.subarray([1, 4]),
  })
  const members = fc.record({
    isr: ids,
    elr: ids,
    lastKnownElr: ids,
    leader: maybe(id),
    leaderEpoch: fc.constantFrom(0, 7, 2_000_000),
  })
  const uncleanLog = fc.record({
    topicId: fc.constant('t'),
    partition: fc.constant(0),
    reason: fc.constantFrom('corrupt', 'unsynced'),
    lastEpoch: maybe(fc.nat(2)),
    endOffset: fc.nat(2),
  })
  const broker = fc.record({
    id,
    isFenced: rarely,
    inControlledShutdown: rarely,
    directoryIds: fc.constantFrom(['d'], ['d'], ['d'], []),
    features: fc.constant([]),
    uncleanLogs: fc.array(uncleanLog, { maxLength: 1 }),
  })
  const intents = fc.record({
    newIsr: maybe(ids),
    unclean: maybe(id),
    leaving: maybe(id),
    leaderResigns: maybe(fc.constantFrom('unclean', 'whole')),
    wantsPreferred: fc.boolean(),
    mayBeUnclean: fc.boolean(),
    isForced: fc.boolean(),
    assignment: maybe(assignment),
  })
  const values = { 'node.id': '1', 'min.insync.replicas': '2' }
  const parsed = parseSettings([{ source: 'file', where: 'the test', values }])
  if (!parsed.ok) throw new Error(parsed.message)
  const { settings } = parsed
  const state = fc.tuple(assignment, members, fc.array(broker, { minLength: 3, maxLength: 9 }))
  let uncleanCount = 0
  await fc.assert(
    fc.property(state, intents, ([replicas, isr, registered], intent) => {
      let brokers = PersistentMap.empty()
      for (const each of registered) brokers = brokers.set(each.id, each)
      const topic = { id: 't', name: 't', partitions: [{ ...replicas, ...isr }] }
      const view = { image: { ...emptyImage, brokers }, nodeConfig: { nodeId: 1, settings } }
      if (planChange(view, { topic, partition: 0 }, intent)?.isUnclean === true) uncleanCount += 1
    }),
    runs,
  )
  expect(uncleanCount).toBeGreaterThan(0)
})

test('the transaction coordinator accepts any stored transaction and any requests', async () => {
  const producerId = fc.integer({ min: 1, max: 2 })
  const optionalId = fc.constantFrom(-1, -1, 1, 2)
  const producerEpoch = fc.constantFrom(0, 1, 32_766, 32_767)
  const identity = fc.record({ producerId, producerEpoch })
  const topics = fc.constantFrom([], [{ topic: 't', partitions: [0] }])
  const stored = fc.record({
    producerId,
    producerEpoch,
    previousProducerId: optionalId,
    nextProducerId: optionalId,
    state: fc.constantFrom(...transactionStates),
    topics,
    raisesEpoch: fc.boolean(),
    hasNewEpoch: fc.boolean(),
    resumableFrom: identity,
    timeoutMs: fc.constant(1),
  })
  const request = fc.record({
    kind: fc.nat(7),
    claimed: maybe(identity),
    current: maybe(identity),
    newProducerId: producerId,
    topics,
    isCommit: fc.boolean(),
    raisesEpoch: fc.boolean(),
    acceptsEarlierAbort: fc.boolean(),
    next: fc.constantFrom(undefined, 'unknown', { topics: [], startedAtMs: 0 }),
  })
  const writers = new Set<number>()
  await fc.assert(
    fc.property(stored, fc.array(request), (value, requests) => {
      const machine = new TransactionStateMachine()
      const transactionalId = 'id'
      machine.replay({ transactionalId, value })
      for (const { kind, claimed, next, ...fields } of requests) {
        const { producerId: id, producerEpoch: at } = claimed ?? machine.last('id') ?? value
        const sent = { ...fields, transactionalId, producerId: id, producerEpoch: at, timeoutMs: 1 }
        const decision = [
          () => machine.decideInit(sent, 0),
          () => machine.decideAdd(sent, 0),
          () => machine.decideEnd(sent, 0),
          () => machine.decideComplete(sent, 0, next),
          () => machine.decideNotBegun(sent),
          () => machine.decideAbort(transactionalId, 0),
          () => machine.decideTimeouts(() => 1, 0),
          () => machine.decideExpire(1, () => 1),
        ][kind]()
        for (const record of decision.ok ? decision.records : []) {
          machine.replay(record)
          writers.add(kind)
        }
      }
    }),
    { numRuns: 1000 },
  )
  expect(writers.size).toBe(8)
})

test('a member is reconciled from any stored assignment, whatever it reports as owned', async () => {
  const partitions = fc
    .record({ active: fc.subarray([0, 1, 2]), standby: fc.subarray([0, 1, 2]) })
    .map((byRole) => new Map(Object.entries(byRole)))
  const member = fc.record({
    epoch: fc.integer({ min: -2, max: 3 }),
    state: fc.constantFrom('stable', 'unrevoked', 'unreleased'),
    assigned: partitions,
    revoking: partitions,
  })
  const goals = fc
    .tuple(partitions, partitions, fc.nat(3), fc.boolean())
    .map(([target, taken, assignmentEpoch, isStreams]) => ({
      target,
      assignmentEpoch,
      isFree: (topic: string, partition: number) => taken.get(topic)?.includes(partition) !== true,
      countsRevocations: isStreams,
      successorsOf: (topic: string) => (isStreams && topic === 'standby' ? ['active'] : []),
    }))
  let stepCount = 0
  await fc.assert(
    fc.property(goals, member, maybe(partitions), (goal, before, owned) => {
      const after = reconcile(goal, before, owned)
      assertSafeStep(goal, { before, after }, owned)
      if (after !== before) stepCount += 1
    }),
    runs,
  )
  expect(stepCount).toBeGreaterThan(0)
})
