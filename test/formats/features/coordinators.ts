/** The state of the group and transaction coordinators. */
import assert from 'node:assert/strict'
import { type Feature, fillTopic, textOf, valuesOf, waitUntil } from '../feature.ts'

export const groups: Feature = {
  name: 'committed offsets',
  level: 2,
  isBackedUp: true,
  async write(context) {
    await fillTopic(context, 'consumed', ['read'])
    await using consumer = context.client.consumer({ group: 'readers', from: 'beginning' })
    for await (const batch of consumer.batches('consumed')) {
      assert.equal([...batch].length, 1)
      if (await batch.commit()) break
    }
    await context.client.producer().send('consumed', { value: 'unread' })
  },
  async check({ client }) {
    await using consumer = client.consumer({ group: 'readers', from: 'earliest' })
    for await (const { value } of consumer.subscribe('consumed')) {
      assert.equal(textOf(value), 'unread')
      break
    }
  },
}

export const transactions: Feature = {
  name: 'committed and aborted transactions',
  level: 2,
  isBackedUp: true,
  async write(context) {
    await fillTopic(context, 'ledger', [])
    await using producer = context.client.producer({ transactionalId: 'bank' })
    // From level 7, consecutive transactions in one partition are pipelined.
    for (const value of ['a', 'b', 'aborted', 'c', 'd']) {
      const ended = producer.transaction(async (tx) => {
        await tx.send('ledger', { value })
        if (value === 'aborted') throw new Error('abort')
      })
      await (value === 'aborted' ? assert.rejects(ended, /abort/) : ended)
    }
  },
  async check(context) {
    await using producer = context.client.producer({ transactionalId: 'bank' })
    await producer.transaction(async (tx) => tx.send('ledger', { value: 'e' }))
    await waitUntil('the commit is visible', async () =>
      (await valuesOf(context, 'ledger')).includes('e'),
    )
    assert.deepEqual(await valuesOf(context, 'ledger'), ['a', 'b', 'c', 'd', 'e'])
  },
}

export const openTransaction: Feature = {
  name: 'open transaction, which the next producer aborts',
  level: 2,
  isBackedUp: false,
  async writeLast(context) {
    await fillTopic(context, 'undecided', ['before'])
    await new Promise((resolve, reject) => {
      context.client
        .producer({ transactionalId: 'crashed' })
        .transaction(async (tx) => {
          resolve(await tx.send('undecided', { value: 'open' }))
          await new Promise(() => undefined)
        })
        .catch(reject)
    })
  },
  async check(context) {
    await using producer = context.client.producer({ transactionalId: 'crashed' })
    await producer.transaction(async (tx) => tx.send('undecided', { value: 'after' }))
    await waitUntil('the commit is visible', async () =>
      (await valuesOf(context, 'undecided')).includes('after'),
    )
    assert.deepEqual(await valuesOf(context, 'undecided'), ['before', 'after'])
  },
}
