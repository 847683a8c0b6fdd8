/** Tests the protection and on-demand creation of internal topics. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { onBrokers } from './stage.ts'

test('clients can neither produce to nor delete a coordinator’s topic', async () => {
  await onBrokers(1, async (stage) => {
    const name = '__consumer_offsets'
    const id = await stage.topic(name, [1])
    expect(await stage.produce(1, id)).toMatchObject({ error: { code: 'INVALID_TOPIC_EXCEPTION' } })
    expect(await stage.request(1, 'delete-topics', { names: [name] })).toMatchObject({
      value: { topics: [{ name, error: { code: 'INVALID_TOPIC_EXCEPTION' } }] },
    })
  })
})

test('AddOffsetsToTxn succeeds before __consumer_offsets exists', async () => {
  await onBrokers(1, async (stage) => {
    const transactionalId = 'transfers'
    await stage.request(1, 'find-coordinator', { type: 'transaction', keys: [transactionalId] })
    await stage.sleep(1000)
    const begin = { transactionalId, transactionTimeoutMs: 60_000 }
    const begun = await stage.request(1, 'init-producer-id', begin)
    const producer = present(begun.ok ? begun.value : undefined, 'a producer')
    const request = { transactionalId, ...producer, groupId: 'billing' }
    expect(await stage.request(1, 'add-offsets-to-transaction', request)).toMatchObject({
      ok: true,
    })
  })
})
