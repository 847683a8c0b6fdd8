/** Checks that the expiry of a producer ID neither loses, repeats nor reorders the producer's later records. */
import { expect, test } from 'vitest'
import { serde } from '../../../../src/client/serde.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { interceptedClient, startCluster } from '../start-cluster.ts'
import { sample } from '../../../sample.ts'

const dayMs = 86_400_000

test.each(
  sample([
    { ageMs: 0, lost: 'request' },
    { ageMs: 0, lost: 'response' },
    { ageMs: 400 * dayMs, lost: 'request' },
    { ageMs: 400 * dayMs, lost: 'response' },
  ]),
)(
  'a producer of records aged $ageMs ms that was idle for days survives a lost $lost',
  async ({ ageMs, lost }) => {
    await using cluster = await startCluster(3)
    let isArmed = false
    await using client = interceptedClient(cluster, async (api, forward) => {
      if (api !== 'produce' || !isArmed) return forward()
      isArmed = false
      if (lost === 'response') await forward()
      await cluster.advance(500)
      throw new TransportFault('timeout', 'lost')
    })
    await client.admin.createTopic('t', { partitions: 1, config: { 'retention.ms': '-1' } })
    const topic = client.topic('t', { value: serde.json<number>() })
    const producer = client.producer({ lingerMs: 0 })
    let count = 0
    for (const idleMs of [0, 2 * dayMs, 30 * dayMs]) {
      await cluster.advance(idleMs)
      await cluster.advance(15_000)
      isArmed = true
      const sends: Promise<unknown>[] = []
      for (let step = 0; step < 5; step++) {
        sends.push(producer.send(topic, { value: count++, timestampMs: cluster.nowMs() - ageMs }))
        await cluster.advance(20)
      }
      await Promise.all(sends)
    }
    const values: number[] = []
    const consumer = client.consumer({ from: 'earliest' })
    for await (const { value } of consumer.subscribe(topic, { until: 'end' })) values.push(value)
    expect(values).toEqual(Array.from({ length: 15 }, (_, index) => index))
  },
)
