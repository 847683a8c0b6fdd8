/** A poison record affects only itself, whatever its size, its timestamp or the error that it causes. */
import { expect, test } from 'vitest'
import { textOf } from '../../../../src/base/bytes.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { type StreamsFailureAction } from '../../../../src/features/streams/client/streams-options.ts'
import { startCluster } from '../../client/start-cluster.ts'

const limitBytes = 20_000

/** For each bad record: the value that the function throws, and the record's value and timestamp offset. */
const badRecords: Readonly<
  Record<string, { readonly thrown?: unknown; readonly value?: string; readonly aheadMs?: number }>
> = {
  'an error with two million characters': { thrown: new Error('x'.repeat(2_000_000)) },
  'a thrown object without toString': { thrown: Object.create(null) },
  'a thrown undefined': { thrown: undefined },
  'a value that is not JSON': { value: 'not JSON' },
  'a record near the size limit of its topic': {
    value: JSON.stringify('y'.repeat(limitBytes - 100)),
  },
  'a record one day in the future': { aheadMs: 86_400_000 },
}

test.each(['at-least-once', 'exactly-once'] as const)(
  '%s: a bad record is dead-lettered and is not reprocessed after a restart',
  async (guarantee) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    const input = topic('in', { key: serde.string, value: serde.json<string>() })
    const output = topic('out', { key: serde.string, value: serde.string })
    for (const [index, [name, { thrown, value = '"bad"', aheadMs = 0 }]] of Object.entries(
      badRecords,
    ).entries()) {
      const config = { 'max.message.bytes': String(limitBytes) }
      const anyTime = { ...config, 'message.timestamp.after.max.ms': '999999999' }
      await client.admin.createTopic('in', { partitions: 1, config: anyTime })
      await client.admin.createTopic('out', { partitions: 1, config })
      const withHeaders = { 'max.message.bytes': String(limitBytes + 1500) }
      await client.admin.createTopic('dead', { partitions: 1, config: withHeaders })
      const producer = client.producer()
      const timestampMs = cluster.nowMs() + aheadMs
      for (let number = 0; number < 10; number++) {
        const bad = { key: 'bad', value, timestampMs }
        await producer.send('in', number === 3 ? bad : { key: `${number}`, value: '"good"' })
      }
      let badCount = 0
      const builder = new StreamsBuilder()
      builder
        .stream(input)
        .mapValues((text, key) => {
          if (key !== 'bad') return text
          badCount += 1
          throw thrown
        })
        .to(output)
      const decision = { deadLetter: 'dead' }
      const options = {
        applicationId: `app-${index}`,
        guarantee,
        onError: index % 2 === 0 ? decision : (): StreamsFailureAction => decision,
      }
      const run = async (): Promise<StreamsApp> => {
        const app = new StreamsApp(client, builder.build(), options)
        app.finished.catch(() => undefined)
        await app.start()
        return app
      }
      const first = await run()
      const good = client.consumer({ from: 'earliest' }).subscribe(output)
      for (let count = 0; count < 9; count++) await good.next()
      for await (const { headers } of client.consumer({ from: 'earliest' }).subscribe('dead')) {
        const offset = headers.find((header) => header.name === 'dead-letter-offset')?.value
        expect([name, offset && textOf(offset)]).toEqual([name, '3'])
        break
      }
      await first.close()
      const before = badCount
      const second = await run()
      await producer.send('in', { key: 'last', value: '"good"' })
      expect(await good.next()).toMatchObject({ value: { key: 'last' } })
      await second.close()
      expect(badCount).toBe(before)
      for (const each of ['in', 'out', 'dead']) await client.admin.deleteTopic(each)
    }
  },
)

const texts = { key: serde.string, value: serde.json<string>() }
const [source, side, sink] = [topic('in', texts), topic('side', texts), topic('out', texts)]

/** Returns its argument, or throws if it is `bad`. */
function rejectBad(text: string | undefined): string {
  if (text === 'bad') throw new Error('declined')
  return text ?? ''
}

test.each(['at-least-once', 'exactly-once'] as const)(
  '%s: a record that is too large for the dead-letter topic stops the application until the limit is raised',
  async (guarantee) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    for (const name of ['in', 'out']) await client.admin.createTopic(name, { partitions: 1 })
    await client.admin.createTopic('dead', { partitions: 1, config: { 'max.message.bytes': 2000 } })
    const key = 'k'.repeat(3000)
    await client.producer().send(source, { key, value: 'bad' })
    const builder = new StreamsBuilder()
    builder.stream(source).mapValues(rejectBad).to(sink)
    const options = { applicationId: 'app', guarantee, onError: { deadLetter: 'dead' } }
    const first = new StreamsApp(client, builder.build(), options)
    const ended = first.finished.catch(String)
    await first.start()
    expect(await ended).toContain('raise max.message.bytes of dead')
    await client.admin.alterConfig({ type: 'topic', name: 'dead' }, { 'max.message.bytes': 9000 })
    await using second = new StreamsApp(client, builder.build(), options)
    await second.start()
    await using reader = client.consumer({ from: 'earliest' })
    const letter = await reader.subscribe(topic('dead', texts)).next()
    expect(letter).toMatchObject({ value: { key, value: 'bad' } })
  },
)

/** A stream of any key and value types. All of them are written as JSON. */
interface AnyStream {
  readonly to: (topic: never) => void
}

/** Topologies that emit one record per record of `in`. Each fails on `bad` at a different point. */
const failurePoints: Readonly<Record<string, (builder: StreamsBuilder) => AnyStream>> = {
  'a timestamp extractor': (builder) =>
    builder.stream(source, { timestamp: (text) => nowMs() - rejectBad(text).length }),
  'a filter': (builder) => builder.stream(source).filter((text) => rejectBad(text) !== ''),
  'a key selector': (builder) =>
    builder
      .stream(source)
      .groupBy(rejectBad, { key: serde.string })
      .reduce((_, text) => text, { store: 's' })
      .toStream(),
  'an aggregate': (builder) =>
    builder
      .stream(source)
      .groupByKey()
      .aggregate(
        () => '',
        (_, text) => rejectBad(text),
        { store: 's', value: texts.value },
      )
      .toStream(),
  // The result is forwarded before the row fails to serialize.
  'a row that cannot be written': (builder) =>
    builder
      .stream(source)
      .groupByKey()
      .aggregate(
        () => '',
        (_, text) => text,
        { store: 's', value: failingSerde },
      )
      .toStream()
      .filter((text) => text !== 'bad'),
  'a table': (builder) => builder.table(source, { store: 's' }).mapValues(rejectBad).toStream(),
  'a join': (builder) =>
    builder.stream(source).leftJoin(builder.table(side, { store: 's' }), rejectBad),
  'the key selector of a global table join': (builder) =>
    builder.stream(source).leftJoin(builder.globalTable(side), (text) => text, { key: rejectBad }),
  'a result that cannot be written': (builder) =>
    builder.stream(source).mapValues((text) => (text === 'bad' ? (new Set() as never) : text)),
  'a result that is too old': (builder) =>
    builder.stream(source, { timestamp: (text) => (text === 'bad' ? 1 : nowMs()) }),
  'a result that is too large': (builder) =>
    builder.stream(source).mapValues((text) => (text === 'bad' ? 'x'.repeat(2_000_000) : text)),
}
let nowMs = (): number => 0
const failingSerde = {
  ...texts.value,
  serialize: (text: string) => texts.value.serialize(rejectBad(text)),
}

test('the other records are processed wherever in the topology one record fails', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  nowMs = () => cluster.nowMs()
  await client.admin.createTopic(side, { partitions: 1 })
  await client.admin.createTopic(source, { partitions: 1 })
  for (const [key, value] of ['a', 'bad', 'b'].entries())
    await client.producer().send(source, { key: `${key}`, value })
  for (const [index, [name, build]] of Object.entries(failurePoints).entries()) {
    // A dead-letter record that is too old for its topic gets the current time.
    const config = { 'message.timestamp.before.max.ms': '5000' }
    await client.admin.createTopic('dead', { partitions: 1, config })
    const anHour = { 'message.timestamp.before.max.ms': '3600000' }
    await client.admin.createTopic(sink, { partitions: 1, config: anHour })
    const builder = new StreamsBuilder()
    build(builder).to(sink as never)
    const options = {
      applicationId: `app-${index}`,
      onError: { deadLetter: topic('dead') },
      guarantee: 'exactly-once',
    } as const
    const app = new StreamsApp(client, builder.build(), options)
    const ended = app.finished.catch(String)
    await app.start()
    await cluster.advance(3000)
    await app.close().catch(() => undefined)
    const counts = []
    for (const each of ['out', 'dead']) {
      const records = client.consumer({ from: 'earliest' }).subscribe(each, { until: 'end' })
      let count = 0
      while ((await records.next()).done !== true) count += 1
      counts.push(count)
    }
    expect([name, await ended, ...counts]).toEqual([name, undefined, 2, 1])
    for (const each of ['out', 'dead']) await client.admin.deleteTopic(each)
  }
})
