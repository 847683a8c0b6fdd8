/** Windows and joins after a processor that buffers records. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import {
  encodeOffsetMetadata,
  withEntries,
} from '../../../../src/features/streams/core/topology/offset-metadata.ts'
import { type StreamRecord } from '../../../../src/features/streams/core/topology/record.ts'
import { serde } from '../../../../src/client/serde.ts'
import { counted, type Definition, scenario, type Texts } from './scenario.ts'

/** Buffers the records with the value `hold` until one has the value `flush`, and drops those with `skip`. */
function buffering(from: Texts, options: { readonly delayMsMax?: number } = {}): Texts {
  return from.process(
    ({ forward }) => {
      const held: StreamRecord<string | undefined, string>[] = []
      return (record) => {
        if (record.value === 'hold') held.push(record)
        else if (record.value === 'flush') for (const each of held.splice(0)) forward(each)
        else if (record.value !== 'skip') forward(record)
      }
    },
    { key: serde.string, value: serde.string, ...options },
  )
}

const define: Definition = ({ stream }) => counted(buffering(stream('in')))

test('the watermark closes windows and makes records late, as without the processor', async () => {
  await using run = await scenario({ in: 2 })
  await run.write('in', 0, [10])
  await run.write('in', 0, [500], 'skip')
  await run.write('in', 0, [20])
  run.start(define)
  expect(await run.outputAfter(4000)).toEqual(['0=1'])
  expect((await run.status()).operators).toMatchObject([{ lateCount: 1, cause: null }])
})

test('a record behind the watermark stops the application, and is counted once its delay is declared', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [10])
  await run.write('in', 0, [20], 'hold')
  await run.write('in', 0, [500], 'flush')
  await run.write('in', 0, [600])
  const options = { guarantee: 'exactly-once', onError: 'skip' } as const
  const first = run.start(define, options)
  expect(await run.outputAfter(2000)).toEqual([])
  expect(first.tasks).toThrow(/480 ms behind the watermark.*delayMsMax: 480/)
  run.start(({ stream }) => counted(buffering(stream('in'), { delayMsMax: 480 })), options)
  expect(await run.outputAfter(4000)).toEqual(['0=2'])
})

test('a buffered record needs no declared delay if no window or join receives it', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [20], 'hold')
  await run.write('in', 0, [500], 'flush')
  run.start(({ stream }) => {
    const all = stream('in')
    counted(all)
    return buffering(all)
  })
  expect(await run.outputAfter(2000)).toEqual(['hold'])
})

test('a buffered record finds its match after the watermark has passed both', async () => {
  await using run = await scenario({ in: 1, other: 1 })
  await run.write('other', 0, [10, 600])
  await run.write('in', 0, [8], 'hold')
  await run.write('in', 0, [500], 'flush')
  run.start(({ stream }) =>
    stream('other').leftJoin(
      buffering(stream('in'), { delayMsMax: 500 }),
      (_, other = 'none') => other,
      { store: 'pairs', withinMs: 5, graceMs: 0 },
    ),
  )
  expect(await run.outputAfter(4000)).toEqual(['hold'])
})

test('a window that release 0.5.0 had switched to stream time starts only with a declared delay', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [10])
  await run.client.admin.createTopic('app-counts-repartition', { partitions: 1 })
  const { id: topicId } = await run.client.admin.describeTopic('app-counts-repartition')
  const metadata = withEntries(encodeOffsetMetadata(topicId, []), ['d=counts:0:0:0:unknown-delay'])
  const outcome = await new CoordinatorClient(run.client.connection(), {
    type: 'group',
    key: 'app',
  }).request(
    'commit-offsets',
    {
      groupId: 'app',
      partitions: [{ topicId, partition: partitionIndex(0), offset: offset(0), metadata }],
    },
    { atMs: Infinity },
  )
  expect(outcome).toEqual({ ok: true, value: { partitions: [{ topicId, partition: 0 }] } })
  const first = run.start(define)
  await run.cluster.advance(2000)
  expect(first.tasks).toThrow(/counts: it has used stream time.*Set delayMsMax/)
  await run.write('in', 0, [110])
  run.start(({ stream }) => counted(buffering(stream('in'), { delayMsMax: Infinity })))
  expect(await run.outputAfter(4000)).toEqual(['0=1'])
})
