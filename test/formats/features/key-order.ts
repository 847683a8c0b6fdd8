/** The field order of a topic's JSON keys. */
import assert from 'node:assert/strict'
import { type Context, type Feature, recordsOf, textOf } from '../feature.ts'

const keys = { sorted: '{"id":1,"shop":"a"}', unsorted: '{"shop":"a","id":1}' }

async function sendKeys({ client, sdk }: Context): Promise<void> {
  await using producer = client.producer()
  for (const order of Object.keys(keys)) {
    const topic = client.topic(`keys-${order}`, { key: sdk.serde.json(), value: sdk.serde.string })
    await producer.send(topic, { key: { shop: 'a', id: 1 }, value: '' })
  }
}

export const keyOrder: Feature = {
  name: 'topics with sorted and unsorted JSON keys',
  level: 10,
  isBackedUp: true,
  async write(context) {
    const { admin } = context.client
    await admin.createTopic('keys-sorted', { partitions: 1 })
    const config = { 'sluice.json.key.order': 'unsorted' }
    await admin.createTopic('keys-unsorted', { partitions: 1, config })
    await sendKeys(context)
  },
  async check(context) {
    await sendKeys(context)
    for (const [order, expected] of Object.entries(keys)) {
      const records = await recordsOf(context, `keys-${order}`)
      assert.deepEqual(
        records.map(({ key }) => textOf(key)),
        [expected, expected],
      )
    }
  },
}
