/**
 * Tests that Kafka producers recover from a transaction timeout or an operator's abort, but stay fenced by a newer
 * instance (KIP-360, KIP-588).
 */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { type ProducerIdentity } from '../../../../../src/protocol/core/api/producer-ids.ts'
import { transactionCodec } from '../../../../../src/log/coordinators/core/transaction/transaction-codec.ts'
import { type TransactionRecord } from '../../../../../src/log/coordinators/core/transaction/transaction.ts'
import { TransactionStateMachine } from '../../../../../src/log/coordinators/core/transaction/transaction-state-machine.ts'
import { type Decision } from '../../../../../src/log/state-machine/core/state-machine.ts'
import { type KafkaApi } from '../../../../../src/protocol/kafka/core/apis/plan.ts'
import { endTxn, initProducerId } from '../../../../../src/protocol/kafka/core/apis/transactions.ts'
import { errorNumbers } from '../../../../../src/protocol/kafka/core/error-numbers.ts'
import { runPlan } from './run-plan.ts'

const transactionalId = 'ledger'
const none = { producerId: -1, producerEpoch: -1 }
type Response = ProducerIdentity & { readonly errorCode: number }

/**
 * Creates a coordinator with one open transaction. Its records are encoded and decoded before replay, as after a
 * failover.
 */
function withOpenTransaction(version: number) {
  const stateMachine = new TransactionStateMachine()
  let lastProducerId = 0
  const apply = <T>(decision: Decision<TransactionRecord, T>) => {
    if (!decision.ok) return decision
    for (const record of decision.records)
      stateMachine.replay(
        transactionCodec.decode(transactionCodec.encode(record)) as TransactionRecord,
      )
    const value = decision.reply(offset(0))
    for (const ending of stateMachine.ending()) apply(stateMachine.decideComplete(ending, 0))
    return { ok: true, value } as const
  }
  const send = (
    api: KafkaApi,
    request: object,
    decide: (operation: never) => Decision<TransactionRecord, unknown>,
  ) => {
    const [operation] = runPlan(api, request, reject('NOT_READY', ''), { version })
    const full = {
      ...(operation as object),
      timeoutMs: 1000,
      newProducerId: ++lastProducerId,
    } as never
    let outcome = apply(decide(full))
    if (outcome.ok && outcome.value === 'aborting') outcome = apply(decide(full))
    return (runPlan(api, request, outcome, { version })[1] as { response: Response }).response
  }
  const init = (from: ProducerIdentity) =>
    send(initProducerId, { ...from, transactionalId }, (operation) =>
      stateMachine.decideInit(operation, 0),
    )
  const abort = (from: ProducerIdentity) =>
    send(endTxn, { ...from, transactionalId, committed: false }, (operation) =>
      stateMachine.decideEnd(operation, 0),
    )
  const add = (from: ProducerIdentity): boolean => {
    const topics = [{ topic: 'orders', partitions: [partitionIndex(0)] }]
    return apply(stateMachine.decideAdd({ ...from, transactionalId, topics }, 0)).ok
  }
  const old = init(none)
  add(old)
  const causes = {
    'newer instance': () => init(none),
    timeout: () => apply(stateMachine.decideTimeouts(() => Infinity, 0)),
    'operator abort': () => apply(stateMachine.decideAbort(transactionalId, 0)),
    expiry: () => apply(stateMachine.decideExpire(1, () => Infinity)),
    'lost response': () => init(old),
  }
  return { old, init, abort, add, causes }
}

const histories = (
  [
    [],
    ['timeout'],
    ['operator abort'],
    ['lost response'],
    ['timeout', 'lost response'],
    ['timeout', 'expiry'],
    ['timeout', 'expiry', 'lost response'],
  ] as const
).map((steps) => ({ steps }))

test.each(histories)('InitProducerId with the last epoch recovers after $steps', ({ steps }) => {
  const { old, init, add, causes } = withOpenTransaction(4)
  for (const step of steps) causes[step]()
  const next = init(old)
  expect(next.errorCode).toBe(0)
  expect([add(old), add(next)]).toEqual([false, true])
})

test.each(histories)('a newer instance fences permanently after $steps', ({ steps }) => {
  for (const version of [3, 4, 5]) {
    const { old, init, abort, add, causes } = withOpenTransaction(version)
    for (const step of steps) causes[step]()
    const successor = causes['newer instance']()
    const fenced = errorNumbers[version < 4 ? 'INVALID_PRODUCER_EPOCH' : 'PRODUCER_FENCED']
    expect([init(old).errorCode, init(old).errorCode, add(successor)]).toEqual([
      fenced,
      fenced,
      true,
    ])
    causes.timeout()
    expect(abort(old).errorCode).not.toBe(0)
    expect([init(old).errorCode, init(successor).errorCode]).toEqual([fenced, 0])
  }
})

test.each(['timeout', 'operator abort'] as const)(
  'an abort with EndTxn 5 returns the next epoch after: %s',
  (cause) => {
    const { old, abort, add, causes } = withOpenTransaction(5)
    causes[cause]()
    const next = abort(old)
    expect([next.errorCode, add(old), add(next)]).toEqual([0, false, true])
  },
)
