/** Tests the protection and on-demand creation of internal topics. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { withBrokers } from './broker-fixture.ts'

test('clients can neither produce to nor delete a coordinator’s topic', async () => {
  await withBrokers(1, async (fixture) => {
    const name = '__consumer_offsets'
    const id = await fixture.topic(name, [1])
    expect(await fixture.produce(1, id)).toMatchObject({
      error: { code: 'INVALID_TOPIC_EXCEPTION' },
    })
    expect(await fixture.request(1, 'delete-topics', { names: [name] })).toMatchObject({
      value: { topics: [{ name, error: { code: 'INVALID_TOPIC_EXCEPTION' } }] },
    })
  })
})

test('AddOffsetsToTxn succeeds before __consumer_offsets exists', async () => {
  await withBrokers(1, async (fixture) => {
    const transactionalId = 'transfers'
    await fixture.request(1, 'find-coordinator', { type: 'transaction', keys: [transactionalId] })
    await fixture.sleep(1000)
    const begin = { transactionalId, transactionTimeoutMs: 60_000 }
    const begun = await fixture.request(1, 'init-producer-id', begin)
    const producer = present(begun.ok ? begun.value : undefined, 'a producer')
    const request = { transactionalId, ...producer, groupId: 'billing' }
    expect(await fixture.request(1, 'add-offsets-to-transaction', request)).toMatchObject({
      ok: true,
    })
  })
})
