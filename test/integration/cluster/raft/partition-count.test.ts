import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { offset, topicId } from '../../../../src/base/id.ts'
import { emptyImage } from '../../../../src/cluster/metadata/core/image/empty.ts'
import { MetadataPublisher } from '../../../../src/cluster/raft/metadata-publisher.ts'
import { reportPartitionCount } from '../../../../src/cluster/raft/partition-count.ts'

test('the reported partition count follows created, grown and deleted topics', async () => {
  const metadata = new MetadataPublisher()
  const stop = new AbortController()
  let reported = -1
  const notePartitionCount = (count: number): void => {
    reported = count
  }
  const running = reportPartitionCount(metadata, { notePartitionCount }, stop.signal)
  const steps = [
    { topic: 1, length: 3, total: 3 },
    { topic: 2, length: 5, total: 8 },
    { topic: 1, length: 4, total: 9 },
    { topic: 2, length: 0, total: 4 },
  ]
  let { topics } = emptyImage
  for (const [index, { topic, length, total }] of steps.entries()) {
    const id = topicId(String(topic).repeat(22))
    const partitions = Array.from<never>({ length })
    topics = length === 0 ? topics.delete(id) : topics.set(id, { id, name: id, partitions })
    metadata.publishSnapshot({ ...emptyImage, topics, offset: offset(index + 1) })
    await nextTurn()
    expect(reported).toBe(total)
  }
  stop.abort()
  await running
})
