/** Partitions act only on what every later coordinator of the transaction will know. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { partitionIndex } from '../../../../src/base/id.ts'
import { transactionsTopic } from '../../../../src/core/api/internal-topics.ts'
import { type TransactionOf } from '../../../../src/core/api/transactions.ts'
import { type BrokerStage, onBrokers } from '../broker/stage.ts'

const transactionalId = 'transfers'
const partition = partitionIndex(0)

interface Play {
  readonly stage: BrokerStage
  readonly controller: number
  readonly coordinator: number
  readonly followers: readonly number[]
  /** A broker that is none of these. */
  readonly other: number
  readonly producer: TransactionOf
  /** Cuts or heals one direction of the lines between brokers. */
  readonly lines: (how: 'cut' | 'heal', from: readonly number[], to: readonly number[]) => void
  readonly move: (ids: readonly number[]) => Promise<void>
}

/** Runs a test on five nodes, with a producer that has begun. */
async function onCoordinator(work: (play: Play) => Promise<void>): Promise<void> {
  const settings = { 'transaction.state.log.num.partitions': '1' }
  const play = async (stage: BrokerStage): Promise<void> => {
    const described = await stage.ask(1, 'describe-quorum', {})
    const controller = present(described.ok ? described.value.leaderId : undefined, 'a controller')
    const [other = 0, ...ids] = [1, 2, 3, 4, 5].filter((id) => id !== controller)
    const [coordinator = 0, ...followers] = ids
    const move: Play['move'] = async (to) => {
      const replicas = to.map((id) => stage.node(id).planned.id) as never
      const partitions = [{ topic: transactionsTopic, partition, replicas }]
      await stage.ask(controller, 'alter-reassignments', { partitions })
      const stateOf = () => stage.replica(to[0] ?? 0, transactionsTopic)
      await stage.until(() => stateOf()?.state.registration()?.replicas.join() === to.join())
    }
    await stage.ask(controller, 'find-coordinator', {
      type: 'transaction',
      keys: [transactionalId],
    })
    await stage.sleep(200)
    await move([coordinator])
    await move(ids)
    await stage.sleep(200)
    const request = { transactionalId, transactionTimeoutMs: 60_000 }
    const begun = await stage.ask(coordinator, 'init-producer-id', request)
    const producer = { transactionalId, ...present(begun.ok ? begun.value : undefined, 'an id') }
    const lines: Play['lines'] = (how, from, to) => {
      for (const one of from)
        for (const id of to)
          stage.cluster.network.links[how](stage.node(one).host, stage.node(id).host)
    }
    await work({ stage, controller, coordinator, followers, other, producer, lines, move })
  }
  await onBrokers(5, play, settings)
}

const topicsOf = (...names: string[]) => names.map((topic) => ({ topic, partitions: [partition] }))

test('no marker is written before its decision is committed, though an earlier change is', async () => {
  await onCoordinator(async ({ stage, coordinator, followers, other, producer, lines }) => {
    await stage.topic('debits', [other])
    await stage.sleep(50)
    lines('cut', followers, [coordinator])
    const request = { ...producer, topics: topicsOf('debits') }
    const adding = stage.ask(coordinator, 'add-partitions-to-transaction', request)
    await stage.sleep(20)
    const aborting = stage.ask(coordinator, 'abort-transaction', { transactionalId })
    await stage.sleep(20)
    lines('cut', [coordinator], followers)
    lines('heal', followers, [coordinator])
    expect(await adding).toMatchObject({ ok: true })
    await stage.sleep(100)
    // The followers lack the abort: were one of them elected now, the producer could commit.
    expect(stage.replica(other, 'debits')?.log.endOffset()).toBe(0)
    lines('heal', [coordinator], followers)
    expect(await aborting).toMatchObject({ ok: true })
    await stage.until(() => stage.replica(other, 'debits')?.log.endOffset() === 1)
  })
})

test('a coordinator that was moved away, unheard of, lets no transaction begin', async () => {
  await onCoordinator(async (play) => {
    const { stage, controller, coordinator: old, followers, other, producer, lines, move } = play
    const [next = 0] = followers
    await stage.topic('debits', [other])
    await stage.sleep(50)
    const topics = topicsOf('debits')
    await stage.ask(old, 'add-partitions-to-transaction', { ...producer, topics })
    lines('cut', [controller, other], [old])
    const end = { ...producer, isCommit: true, raisesEpoch: true }
    const ended = await stage.ask(old, 'end-transaction', end)
    await move(followers)
    const stateOf = async () => {
      const told = await stage.ask(next, 'describe-transactions', { transactionalIds: [transactionalId] }) // prettier-ignore
      return told.ok ? told.value.transactions[0]?.transaction?.state : undefined
    }
    while ((await stateOf()) !== 'complete-commit') await stage.sleep(20)
    lines('heal', [other], [old])
    // The old coordinator hears only now that its marker is written.
    const request = { ...producer, ...(ended.ok && ended.value), topics }
    const tries = []
    for (let count = 0; count < 20; count++) {
      tries.push(stage.ask(old, 'add-partitions-to-transaction', request, { timeoutMs: 300 }))
      await stage.sleep(25)
    }
    expect((await Promise.all(tries)).filter(({ ok }) => ok)).toEqual([])
  })
})
