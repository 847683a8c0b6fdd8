/**
 * Tests the accumulator after the broker's state has changed under it: the producer state has expired, or the topic was
 * recreated.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { epoch, nodeId, offset } from '../../../../src/base/id.ts'
import { Accumulator, type Frame } from '../../../../src/client/core/accumulator.ts'
import { type RecordInput } from '../../../../src/client/core/partition-queue.ts'
import { stampBatch } from '../../../../src/protocol/core/record/batch-header.ts'
import { recordBytesMax } from '../../../../src/protocol/core/record/batch-writer.ts'
import { parseBatches } from '../../../../src/protocol/core/record/parsed-batches.ts'
import {
  producerAppendOf,
  ProducerState,
} from '../../../../src/log/partitions/core/producers/producer-state.ts'

const leader = nodeId(1)
const options = {
  batchBytesMax: 1000,
  bufferBytesMax: 1 << 20,
  lingerMs: 0,
  frameBytesMax: 1 << 20,
  framesInFlightMax: 5,
}
const recordOf = (text: string): RecordInput => {
  const value = utf8(text)
  return {
    key: undefined,
    value,
    headers: [],
    timestampMs: 1,
    bytesMax: recordBytesMax(undefined, value),
  }
}

test('records keep their order after a pause in which the broker expired the producer state', () => {
  const day = 86_400_000
  let nowMs = 0
  const state = new ProducerState(offset(0))
  const log: string[] = []
  const client = new Accumulator<string>({ ...options, isIdempotent: true })
  client.setProducerId(7)
  const topic = client.setTopic('t', [leader])
  const send = (text: string): Frame<string> | undefined => {
    client.append({ topic, partition: 0 }, recordOf(text), () => nowMs, text)
    return client.drain(leader, nowMs, true)
  }
  const arrive = (frame: Frame<string>, hasEnoughInSync = true): void => {
    const run = present(frame.runs[0], 'a run')
    const verdict = state.check(producerAppendOf(parseBatches(run.bytes).headers) as never)
    client.finishFrame(frame)
    if (verdict.type === 'refuse') client.outOfOrder(run, nowMs)
    else if (!hasEnoughInSync) client.reenqueue(run, { atMs: nowMs, mayHaveHappened: false })
    else {
      const bytes = run.bytes.slice() // one batch each
      stampBatch(bytes, 0, { baseOffset: state.endOffset(), leaderEpoch: epoch(1) })
      state.replayBatches(bytes, nowMs)
      log.push(...run.batches.flatMap(({ tokens }) => tokens ?? []).map(String))
      client.complete(run, 'taken')
    }
  }
  arrive(present(send('a'), 'a frame'))
  nowMs += 2 * day
  state.expire(nowMs, day)
  const second = present(send('b'), 'a frame')
  const third = send('c')
  arrive(second, false) // a transient NOT_ENOUGH_REPLICAS
  if (third !== undefined) arrive(third)
  for (let frame; (frame = client.drain(leader, nowMs, true)) !== undefined;) arrive(frame)
  expect(log).toEqual(['a', 'b', 'c'])
})

test('a keyless record never goes to a partition that no longer exists', () => {
  const client = new Accumulator<string>({ ...options, isIdempotent: false })
  const topic = client.setTopic('t', [undefined, leader]) // partition 0 has no leader, so 1 is chosen
  client.append({ topic, partition: undefined }, recordOf('a'), () => 0, 'a')
  client.setTopic('t', [leader]) // the topic is recreated with one partition
  client.append({ topic, partition: undefined }, recordOf('b'), () => 0, 'b')
  const runs = client.drain(leader, 0, true)?.runs ?? []
  expect(runs.flatMap(({ batches }) => batches.flatMap(({ tokens }) => tokens))).toContain('b')
})
