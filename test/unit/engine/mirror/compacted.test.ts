import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { offset } from '../../../../src/base/id.ts'
import { offsetsOf } from '../broker/stage.ts'
import { besideKafka } from './stage.ts'

test('Kafka’s clients hear of an aborted transaction only while its marker is there: else they would skip the producer’s next one', async () => {
  await besideKafka(
    1,
    async (stage) => {
      const soon = {
        'segment.ms': '100',
        'delete.retention.ms': '0',
        'min.cleanable.dirty.ratio': '0',
      }
      stage.kafka.create('orders', 1, { 'cleanup.policy': 'compact', ...soon })
      const producer = { id: 7, epoch: 0 }
      for (const isCommit of [false, true]) {
        const timestampMs = stage.wallMs()
        stage
          .log()
          .write({ values: [String(isCommit)], timestampMs, producer, isTransactional: true })
        stage.log().mark(producer, isCommit, timestampMs)
      }
      await stage.start()
      await stage.reaches('caught-up')
      const { topicId, partition } = present(stage.brokers.replica(1, 'orders'), 'the copy')
      const fetch = async () => {
        const partitions = [{ topicId, partition, fetchOffset: offset(0), bytesMax: 100_000 }]
        const request = { waitMsMax: 0, bytesMin: 0, bytesMax: 100_000, partitions }
        const answer = await stage.brokers.ask(1, 'fetch', {
          ...request,
          isolation: 'committed',
          skipsAborted: true,
        })
        return answer.ok ? answer.value.partitions[0] : undefined
      }
      expect((await fetch())?.aborted).toMatchObject([{ producerId: 7, first: 0 }])
      const compacted = await stage.eventually(async () => {
        stage.fill(stage.log(), 1)
        const fetched = await fetch()
        return offsetsOf(fetched)[0] === 2 && fetched
      })
      expect(compacted.aborted).toEqual([])
      expect((await stage.read())[0]).toBe('2:true')
    },
    { 'log.cleaner.backoff.ms': '100' },
  )
})
