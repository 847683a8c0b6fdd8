/** A query returns a row or its absence only if the store knows it. */
import { expect, test } from 'vitest'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { TopologyTestDriver } from '../../../../src/features/streams/client/test-driver.ts'
import { appFixture, type Define, numbers, pairs, topologyOf } from './app-fixture.ts'

const expired = { code: 'WINDOW_EXPIRED' }

const perSecond: Define = (builder) =>
  builder
    .stream(numbers('in'))
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: 1000, graceMs: 0 }))
    .count({ store: 'counts', retentionMs: 5000 })

test('a query of an expired window rejects, in the process of its task and in another', async () => {
  await using fixture = await appFixture({ in: 1 })
  await using producer = fixture.client.producer()
  for (const timestampMs of [1000, 8000, 10_000])
    await producer.send(numbers('in'), { key: 'k', value: 1, timestampMs })
  for (const app of [await fixture.run(perSecond), await fixture.run(perSecond)]) {
    const store = app.store('counts')
    await expect(store.get('k', 1000)).rejects.toMatchObject(expired)
    await expect(store.windows('k', 0, 2000)).rejects.toMatchObject(expired)
    expect([await store.get('k', 8000), await store.get('k', 9000)]).toEqual([1, undefined])
    expect(await store.windows('k', 0, 9000)).toHaveLength(1)
    await expect(store.get('k')).rejects.toThrow('call get(key, windowStartMs)')
  }
})

test('the test driver throws for an expired window too', () => {
  const driver = new TopologyTestDriver(topologyOf(perSecond))
  for (const timestampMs of [1000, 8000, 10_000])
    driver.pipe(numbers('in'), { key: 'k', value: 1, timestampMs })
  const store = driver.store('counts')
  expect(() => store.get('k', 1000)).toThrow('counts no longer has the windows up to 1000')
  expect([store.get('k', 8000), store.get('k', 9000)]).toEqual([1, undefined])
})

test('a record from the future hides no open window', async () => {
  await using fixture = await appFixture({ in: 1 })
  await using producer = fixture.client.producer()
  const app = await fixture.run(perSecond)
  const startMs = fixture.cluster.nowMs() - (fixture.cluster.nowMs() % 1000)
  for (const timestampMs of [startMs, startMs + 600_000])
    await producer.send(numbers('in'), { key: 'k', value: 1, timestampMs })
  await fixture.cluster.advance(500)
  expect(await app.store('counts').get('k', startMs)).toBe(1)
})

test('a query of an application that has stopped rejects with the cause', async () => {
  await using fixture = await appFixture({ in: 1 })
  const define: Define = (builder) =>
    builder
      .stream(numbers('in'))
      .groupByKey()
      .reduce(
        () => {
          throw new Error('a bug')
        },
        { store: 'rows' },
      )
  const app = await fixture.run(define)
  await fixture.send('in', pairs(0, 2, 1))
  await expect(app.finished).rejects.toThrow('a bug')
  await expect(app.store('rows').get('k0')).rejects.toThrow(/has stopped: .*a bug/)
})

test('an application that is closed while it starts finishes without an error', async () => {
  await using fixture = await appFixture({ in: 1 })
  const app = fixture.create(perSecond)
  const started = app.start().catch(() => undefined)
  await fixture.cluster.advance(1)
  await app.close()
  await started
  await expect(app.finished).resolves.toBeUndefined()
  await expect(app.store('counts').get('k', 0)).rejects.toMatchObject({ code: 'CLOSED' })
})
