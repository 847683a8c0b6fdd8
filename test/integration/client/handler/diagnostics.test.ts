/** Tests the SDK's `node:diagnostics_channel` hooks, which tracing libraries subscribe to. */
import { channel, tracingChannel } from 'node:diagnostics_channel'
import { expect, test } from 'vitest'
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import { type HandleMessage, type SendMessage } from '../../../../src/ports/diagnostics.ts'
import { startCluster } from '../start-cluster.ts'

test('a traceparent set by the sender or by a subscriber reaches the handler, whose start and end are published', async () => {
  const events: string[] = []
  const addParent = (message: unknown): void => {
    const { topic, headers } = message as SendMessage
    headers['traceparent'] = `of ${topic}`
  }
  const recordAs = (what: string) => (message: unknown) => {
    events.push(`${what} ${(message as HandleMessage).group}`)
  }
  const sends = channel('sluice:producer:send')
  const { start, asyncEnd } = tracingChannel('sluice:consumer:handle')
  const [begins, ends] = [recordAs('begins'), recordAs('ends')]
  sends.subscribe(addParent)
  start.subscribe(begins)
  asyncEnd.subscribe(ends)
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 1 })
  const producer = client.producer()
  await producer.send('jobs', { value: 'a' })
  await producer.sendMany('jobs', [{ value: 'b', headers: { traceparent: 'own' } }])
  const stop = new AbortController()
  const seen: string[] = []
  const running = client.consumer({ group: 'g', from: 'earliest' }).run(
    'jobs',
    ({ headers }) => {
      seen.push(headers.map(({ name, value }) => `${name} ${textOf(value ?? utf8(''))}`).join())
    },
    { signal: stop.signal },
  )
  await cluster.waitUntil(() => seen.length === 2)
  stop.abort()
  await running
  expect(seen).toEqual(['traceparent of jobs', 'traceparent own'])
  expect(events).toEqual(['begins g', 'ends g', 'begins g', 'ends g'])
  sends.unsubscribe(addParent)
  start.unsubscribe(begins)
  asyncEnd.unsubscribe(ends)
})
