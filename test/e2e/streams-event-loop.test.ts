/**
 * A Streams application yields to the event loop while it computes, so timers, signals and heartbeats are delayed by
 * only one record.
 */
// @module-tag release
import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { serde, StreamsApp, StreamsBuilder, topic } from '../../src/features/streams/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'

const recordMs = 20
let computedCount = 0
const compute = <T>(value: T): T => {
  computedCount += 1
  const endMs = performance.now() + recordMs
  while (performance.now() < endMs);
  return value
}
const slow = {
  ...serde.string,
  deserialize: (bytes?: Uint8Array) => compute(serde.string.deserialize(bytes)),
}
const texts = (name: string) => topic(name, { key: serde.string, value: serde.string })

const loops: Readonly<Record<string, (builder: StreamsBuilder, seen: () => void) => void>> = {
  'a stream operator': (builder, seen) => {
    builder.stream(texts('inputs')).foreach((value) => {
      compute(value)
      seen()
    })
  },
  'the serde of a global table': (builder, seen) => {
    const rows = builder.globalTable(topic('inputs', { key: serde.string, value: slow }))
    const joined = builder
      .stream(texts('inputs'))
      .join(rows, (value) => value, { key: (_, key) => key })
    joined.foreach(seen)
  },
}

test.each(Object.entries(loops))('%s delays a timer by only a record', async (name, build) => {
  await using running = await TestCluster.start({ brokers: 1, ports: 'auto' })
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('inputs', { partitions: 1 })
  const records = Array.from({ length: 100 }, (_, at) => ({ key: `k${at}`, value: 'x' }))
  await client.producer().sendMany(texts('inputs'), records)
  const builder = new StreamsBuilder()
  let seenCount = 0
  build(builder, () => (seenCount += 1))
  const applicationId = name.replaceAll(' ', '-')
  await using app = new StreamsApp(client, builder.build(), { applicationId })
  // Measure the delay in records. By the clock, a process that gets no CPU time would appear to be computing.
  let [lastCount, gapCount] = [computedCount, 0]
  const timer = setInterval(() => {
    gapCount = Math.max(gapCount, computedCount - lastCount)
    lastCount = computedCount
  }, 10)
  await app.start()
  while (seenCount < records.length) await pause(10)
  await pause(30)
  clearInterval(timer)
  expect(gapCount).toBeGreaterThan(0)
  expect(gapCount).toBeLessThan(records.length / 2)
})
