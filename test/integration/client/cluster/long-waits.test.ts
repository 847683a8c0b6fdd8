/**
 * Tests long waits. A client that retries a request for several seconds warns once, and a wait that fails reports its
 * cause.
 */
import { expect, test } from 'vitest'
import { type Logger } from '../../../../src/app/sdk/client.ts'
import { clusterId } from '../../../../src/base/id.ts'
import { type MetadataResponse } from '../../../../src/protocol/core/api/metadata.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { type Interceptor, interceptedClient, startCluster, warningsTo } from '../start-cluster.ts'

/** Returns a logger that records the warnings of a client. */
function warningRecorder(): { readonly logger: Logger; readonly warnings: string[] } {
  const warnings: string[] = []
  const logger = warningsTo((fields, event) => {
    warnings.push(`${event} ${String(fields['what'])}: ${String(fields['reason'])}`)
  })
  return { logger, warnings }
}

/** Returns an interceptor that rewrites metadata responses. */
function withMetadata(change: (response: MetadataResponse) => MetadataResponse): Interceptor {
  return async (api, forward) => {
    const outcome = await forward()
    if (api !== 'metadata' || !outcome.ok) return outcome
    return { ok: true, value: change(outcome.value as MetadataResponse) }
  }
}

async function errorOf(work: Promise<unknown>): Promise<SluiceError> {
  const outcome = await work.catch((cause: unknown) => cause)
  expect(outcome).toBeInstanceOf(SluiceError)
  return outcome as SluiceError
}

test('an unreachable advertised address causes one warning, and is the cause of the final error', async () => {
  await using cluster = await startCluster(1)
  await cluster.client().admin.createTopic('t', { partitions: 10 })
  const { logger, warnings } = warningRecorder()
  const elsewhere = withMetadata((response) => ({
    ...response,
    brokers: response.brokers.map((broker) => ({
      ...broker,
      endpoints: broker.endpoints.map((endpoint) => ({ ...endpoint, port: 9 })),
    })),
  }))
  const client = interceptedClient(cluster, elsewhere, { logger })
  const reading = client.consumer({ from: 'beginning' }).subscribe('t').next()
  const producer = client.producer({ deliveryTimeoutMs: 20_000 })
  const sends = Array.from({ length: 10 }, async (_, partition) =>
    errorOf(producer.send('t', { value: 'x', partition })),
  )
  const [error] = await Promise.all(sends)
  const reason =
    /broker 1 is advertised at [\w-]+:9 and cannot be reached there \(advertised\.listeners\)/
  expect(error?.code).toBe('TIMED_OUT')
  expect(error?.message).toMatch(reason)
  expect(error?.cause).toMatchObject({ code: 'BROKER_UNREACHABLE' })
  expect(warnings.filter((line) => reason.test(line))).toHaveLength(1)
  await client.close()
  await reading
})

test('an unreachable cluster causes one warning with its addresses, and is the cause of the timeout', async () => {
  await using cluster = await startCluster(1)
  const { logger, warnings } = warningRecorder()
  const client = cluster.client({ logger })
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer({ deliveryTimeoutMs: 15_000 })
  await producer.send('t', { value: 'x' })
  await cluster.kill(1)
  const late = errorOf(producer.send('t', { value: 'y' }, { timeoutMs: 8000 }))
  expect(await late).toMatchObject({ code: 'TIMED_OUT', cause: { code: 'BROKER_UNREACHABLE' } })
  expect(warnings.filter((line) => line.includes('no broker responded at node-1'))).toHaveLength(1)
})

test('when a cluster is recreated at the same addresses, every call fails with INCONSISTENT_CLUSTER_ID', async () => {
  await using cluster = await startCluster(1)
  let isRecreated = false
  const other = withMetadata((response) => ({
    ...response,
    clusterId: clusterId('AAAAAAAAAAAAAAAAAAAAAA'),
  }))
  await using client = interceptedClient(cluster, async (api, forward, request) => {
    if (!isRecreated) return forward()
    if (api !== 'metadata') throw new TransportFault('rejected', 'another cluster')
    return other(api, forward, request)
  })
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer()
  await producer.send('t', { value: 'x' })
  const reading = client.consumer({ from: 'end' }).subscribe('t')
  const next = errorOf(reading.next())
  isRecreated = true
  const startMs = cluster.nowMs()
  const errors = [
    await errorOf(producer.send('t', { value: 'y' })),
    await next,
    await errorOf(client.admin.listTopics()),
    await errorOf(client.producer().send('u', { value: 'z' })),
  ]
  expect(errors.map(({ code }) => code)).toEqual(errors.map(() => 'INCONSISTENT_CLUSTER_ID'))
  expect(cluster.nowMs() - startMs).toBeLessThan(10_000)
})

test('a consumer discovers added partitions within seconds', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const reading = client.consumer({ from: 'beginning' }).subscribe('t')
  const next = reading.next()
  const other = cluster.client()
  await other.admin.createPartitions('t', 2)
  await other.producer().send('t', { value: 'x', partition: 1 })
  const startMs = cluster.nowMs()
  expect(await next).toMatchObject({ value: { partition: 1 } })
  expect(cluster.nowMs() - startMs).toBeLessThan(7000)
  await Promise.all([client.close(), other.close()])
})

test('close fails after ten seconds without an acknowledgement, or earlier on its timeout or signal', async () => {
  await using cluster = await startCluster(1)
  const clients = [cluster.client(), cluster.client(), cluster.client()]
  await cluster.client().admin.createTopic('t', { partitions: 1 })
  const producers = clients.map((client) => client.producer())
  for (const producer of producers) await producer.send('t', { value: 'x' })
  await cluster.kill(1)
  const left = producers.map(async (producer) => errorOf(producer.send('t', { value: 'y' })))
  const startMs = cluster.nowMs()
  const stop = new AbortController()
  const [usual, short, stopped] = clients
  const closings = [
    errorOf(usual?.close() ?? Promise.resolve()),
    errorOf(short?.close({ timeoutMs: 500 }) ?? Promise.resolve()),
    errorOf(stopped?.close({ signal: stop.signal }) ?? Promise.resolve()),
  ]
  stop.abort()
  expect((await closings[2])?.code).toBe('CANCELLED')
  expect((await closings[1])?.code).toBe('TIMED_OUT')
  expect(cluster.nowMs() - startMs).toBeLessThan(1000)
  expect((await closings[0])?.code).toBe('TIMED_OUT')
  expect(cluster.nowMs() - startMs).toBeLessThan(12_000)
  for (const { code } of await Promise.all(left))
    expect(['CLOSED', 'BROKER_UNREACHABLE']).toContain(code)
})

test.each(['refused', 'timeout'] as const)(
  'a first connection that fails with %s for seconds times out early only if it is refused',
  async (code) => {
    await using cluster = await startCluster(1)
    const startMs = cluster.nowMs()
    const notYet: Interceptor = async (_api, forward) => {
      if (cluster.nowMs() - startMs < 8000) throw new TransportFault(code, 'not now')
      return forward()
    }
    const limits = { connectTimeoutMs: 15_000, refusedTimeoutMs: 3000 }
    await using client = interceptedClient(cluster, notYet, limits)
    const result = client.admin.listTopics().then(
      () => 'answered',
      (cause: unknown) => (cause instanceof SluiceError ? cause.code : ''),
    )
    expect(await result).toBe(code === 'refused' ? 'BROKER_UNREACHABLE' : 'answered')
    expect(cluster.nowMs() - startMs).toBeLessThan(code === 'refused' ? 4000 : 12_000)
  },
)

test('a consumer that starts before its cluster waits for it, and warns', async () => {
  await using cluster = await startCluster(1)
  const { admin } = cluster.client()
  await admin.createTopic('t', { partitions: 1 })
  await cluster.client().producer().send('t', { value: 'x' })
  await cluster.kill(1)
  const reasons: string[] = []
  const logger = warningsTo((fields) => reasons.push(String(fields['reason'])))
  const client = cluster.client({ logger })
  const seen: number[] = []
  const running = client
    .consumer({ group: 'g', from: 'earliest' })
    .run('t', ({ offset }) => seen.push(offset))
  await cluster.advance(30_000)
  expect(reasons.join()).toContain('no broker responded')
  await cluster.start(1)
  await cluster.waitUntil(() => seen.length === 1)
  await client.close()
  await running
})
