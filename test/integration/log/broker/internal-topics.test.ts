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

test('a request for a missing topic logs auto.create.topics.enable, at a limited rate', async () => {
  await withBrokers(1, async (fixture) => {
    const logged = () =>
      fixture.cluster.telemetry
        .lines()
        .filter(({ fields }) => String(fields['why']).includes('auto.create.topics.enable'))
        .map(({ fields }) => fields['topic'])
    await fixture.topic('present', [1])
    await fixture.request(1, 'metadata', { topics: ['present', '__internal', 'not valid'] })
    await fixture.request(1, 'metadata', { topics: ['described'], createsNothing: true })
    expect(logged()).toEqual([])
    const requestThrice = async (): Promise<void> => {
      for (let count = 0; count < 3; count++)
        await fixture.request(1, 'metadata', { topics: ['orders', 'payments'] })
    }
    await requestThrice()
    expect(logged()).toEqual(['orders'])
    for (let round = 0; round < 2; round++) {
      await fixture.sleep(10_000)
      await requestThrice()
      expect(logged()).toEqual(['orders', 'payments'])
    }
  })
})
