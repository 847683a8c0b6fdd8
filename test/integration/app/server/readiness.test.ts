/**
 * A broker that is not ready returns a retriable error, never an empty or permanent response. Every gRPC operation,
 * Kafka API and HTTP route is sent in each phase of a start, while a log is being created, and without a quorum.
 */
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { Client } from '../../../../src/app/sdk/client.ts'
import { present } from '../../../../src/base/assert.ts'
import { nodeId } from '../../../../src/base/id.ts'
import { type ApiName, operationOf } from '../../../../src/protocol/core/api/apis.ts'
import { type BrokerHeartbeatResponse } from '../../../../src/protocol/core/api/broker-heartbeat.ts'
import { type ErrorCode, isRetriable } from '../../../../src/protocol/core/api/error-code.ts'
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { requestAnyBroker } from '../../../../src/client/cluster/request-any-broker.ts'
import { waitTimeoutMs } from '../../../unit/protocol/grpc/fixture.ts'
import { type Probe, probes, type Reply, type Target } from './probes.ts'
import { StagedCluster } from './staged-cluster.ts'

/** What a starting broker serves, because the response does not depend on its metadata. */
const servedWhileStarting: readonly RegExp[] = [
  /^gRPC replica-fetch$/,
  /^Kafka (ApiVersions|SaslHandshake|SaslAuthenticate)$/,
  /^HTTP \w+ \/api\/v1\/(openapi\.json|node|session)$/,
  /^HTTP GET \/schemas\/types$/,
  /^HTTP \w+ \/iceberg\/v1\/(config|oauth\/tokens|namespaces|namespaces\/\{namespace\})$/,
  // Unsupported features of the registry.
  /^HTTP \w+ .*\/(contexts|exporters|dek-registry|guids|tags|\{subject\}\/metadata)$/,
  // These come from the quorum's leader.
  /^gRPC describe-quorum$|^HTTP GET \/api\/v1\/quorum$/,
]
const gated = probes.filter(
  ({ title }) => !servedWhileStarting.some((served) => served.test(title)),
)

/** The name of the topic, table, group, transactional ID, subject and schedule that exist. */
const name = 'orders'
let cluster: StagedCluster

beforeAll(async () => {
  cluster = await StagedCluster.format()
  await cluster.startController()
  await cluster.startBroker()
  await cluster.broker.ready()
  await using client = newClient()
  await client.admin.createTopic(name, {
    partitions: 1,
    config: { 'sluice.iceberg.mode': 'bytes' },
  })
  await client.admin.tables.flush(name, { timeoutMs: waitTimeoutMs })
  const body = JSON.stringify({ schema: '"string"' })
  const headers = { 'content-type': 'application/json' }
  const url = `http://${cluster.httpAddress}/subjects/${name}/versions`
  expect((await fetch(url, { method: 'POST', headers, body })).status).toBe(200)
  await client.producer({ transactionalId: name }).transaction(async (transaction) => {
    await transaction.send(name, { value: 'now' })
  })
  await client.producer().send(name, { value: 'later', delayMs: 3_600_000 })
  await client.admin.groups.resetOffsets(name, 'earliest', { topic: name })
  // The first heartbeat of a share group creates the topic of its state.
  await send([probeOf('gRPC share-group-heartbeat')], targetOf(name), waitTimeoutMs)
})

afterAll(async () => cluster[Symbol.asyncDispose]())

function newClient(): Client {
  return new Client({ bootstrap: `127.0.0.1:${cluster.clientPort}` })
}

function image(): MetadataImage {
  return cluster.broker.internals().metadata.current()
}

async function until(condition: () => boolean): Promise<void> {
  await vi.waitUntil(condition, { timeout: waitTimeoutMs, interval: 5 })
}

function targetOf(
  topic: string,
  topicId: string | undefined = image().topicIds.get(topic),
): Target {
  const { clientPort, httpAddress } = cluster
  return { clientPort, httpAddress, name: topic, topicId: present(topicId, 'a topic ID') }
}

/** Sends the requests concurrently. When no response has arrived for `quietMs`, the rest are cancelled. */
async function send(
  selected: readonly Probe[],
  target: Target,
  quietMs: number,
): Promise<readonly (readonly [Probe, Reply | undefined])[]> {
  const cancels = selected.map((probe) => [probe, new AbortController()] as const)
  const timer = setTimeout(() => {
    for (const [, cancel] of cancels) cancel.abort()
  }, quietMs)
  return Promise.all(
    cancels.map(async ([probe, { signal }]) => {
      const reply = await probe.send(target, signal)
      timer.refresh()
      return [probe, reply] as const
    }),
  ).finally(() => {
    clearTimeout(timer)
  })
}

function probeOf(title: string): Probe {
  return present(
    probes.find((probe) => probe.title === title),
    title,
  )
}

describe('a starting broker', () => {
  let topicId: string
  let epochBefore: number | undefined

  beforeAll(async () => {
    topicId = targetOf(name).topicId
    epochBefore = image().brokers.get(nodeId(1))?.epoch
    await cluster.stopBroker()
    for (const api of ['quorum-fetch', 'register-broker', 'broker-heartbeat'] as const)
      cluster.blocked.add(api)
    await cluster.startBroker()
  })

  afterAll(async () => {
    cluster.onResponse = () => undefined
    cluster.blocked.clear()
    await cluster.broker.ready()
  })

  async function expectOnlyRetriableErrors(): Promise<void> {
    const replies = await send(gated, targetOf(name, topicId), waitTimeoutMs)
    // Other retriable errors, such as UNKNOWN_TOPIC_OR_PARTITION, would make a claim about the cluster.
    const wrong = replies.filter(
      ([, reply]) => !/^(NOT_READY|closed|503)$/.test(String(reply?.errors)),
    )
    expect(wrong.map(([{ title }, reply]) => `${title}: ${JSON.stringify(reply)}`)).toEqual([])
    expect(cluster.broker.whyNotServing()).toBeDefined()
  }

  test('without a quorum rejects every request as not ready', expectOnlyRetriableErrors)

  test('that is not registered rejects every request as not ready', async () => {
    cluster.blocked.delete('quorum-fetch')
    await until(() => image().topicIds.has(name))
    await expectOnlyRetriableErrors()
  })

  test('serves the declared exceptions', async () => {
    for (const served of servedWhileStarting) {
      const selected = probes.filter(({ title }) => served.test(title))
      expect(selected, String(served)).not.toEqual([])
      for (const [{ title }, reply] of await send(selected, targetOf(name), waitTimeoutMs))
        expect(reply?.isRetriable, title).toBe(false)
    }
  })

  test('that is caught up but fenced rejects every request as not ready', async () => {
    cluster.blocked.delete('register-broker')
    await until(() => image().brokers.get(nodeId(1))?.epoch !== epochBefore)
    await expectOnlyRetriableErrors()
  })

  test('that is unfenced, but not in its own metadata, rejects every request as not ready', async () => {
    let unfencedCount = 0
    cluster.onResponse = (api, response) => {
      if (api === 'broker-heartbeat' && !(response as BrokerHeartbeatResponse).isFenced)
        unfencedCount += 1
    }
    cluster.blocked.add('quorum-fetch')
    cluster.blocked.delete('broker-heartbeat')
    await until(() => unfencedCount > 0)
    await expectOnlyRetriableErrors()
  })
})

describe('a leader that Metadata names serves the partition while its log is being created', () => {
  const isForLeader = (api: ApiName): boolean => operationOf(api).handledBy === 'partition-leader'
  /** These address internal topics, or come from other brokers. */
  const notForNewTopics = /-share-state$|-schedule[ds]?$|replica-fetch$/
  const selected = probes.filter(
    ({ title, operations }) => operations.some(isForLeader) && !notForNewTopics.test(title),
  )

  test.each(selected.map((probe) => [probe.title, probe] as const))('%s', async (title, probe) => {
    const topic = title.replace(' ', '-')
    await using client = newClient()
    const resume = cluster.holdLogCreation()
    cluster.onRequest = (api) => {
      if (isForLeader(api)) setImmediate(resume)
    }
    const request = {
      topics: [{ name: topic, partitionCount: 1, configs: {} }],
      validateOnly: false,
    }
    await requestAnyBroker(client.connection(), 'create-topics', request, {
      deadline: { atMs: Infinity },
    })
    await until(() => image().topicIds.has(topic))
    const hosted = Array.from(cluster.broker.internals().hosted(), ({ topicName }) => topicName)
    const reply = await probe
      .send(targetOf(topic), AbortSignal.timeout(waitTimeoutMs))
      .finally(resume)
    expect(hosted).not.toContain(topic)
    expect(reply?.errors.filter((code) => isRetriable(code as ErrorCode))).toEqual([])
  })
})

test.each(['ListPartitionReassignments', 'CreateTopics', 'ElectLeaders', 'CreatePartitions'])(
  '%s with a timeout of 0 is served by a healthy cluster',
  async (api) => {
    const reply = await probeOf(`Kafka ${api}`).send(
      targetOf(name),
      AbortSignal.timeout(waitTimeoutMs),
    )
    expect(reply).toMatchObject({ isRetriable: false })
  },
)

test('without a quorum, a response is retriable or the same as with one', async () => {
  await cluster.stopController()
  await until(() => cluster.broker.status().broker?.state === 'fenced')
  const known = await probeOf('gRPC metadata').send(
    targetOf(name),
    AbortSignal.timeout(waitTimeoutMs),
  )
  expect(known?.lists).toContain('.value.topics.partitions')
  // A request that is forwarded waits for a controller until its deadline.
  const replies = await send(gated, targetOf(name), 1500)
  await cluster.startController()
  await cluster.broker.ready()
  const target = targetOf(name)
  // A search lists the partitions that it could not read under `problems`.
  const served = replies.filter(
    ([, reply]) => reply?.isRetriable === false && !reply.lists.includes('.problems'),
  )
  for (const [probe, during] of served)
    await vi.waitFor(async () => {
      const after = await probe.send(target, AbortSignal.timeout(waitTimeoutMs))
      expect(during?.errors, probe.title).toEqual(after?.errors)
      // A topic's readers are groups, and `GET /node` names the brokers whose groups are missing.
      const expected = after?.lists.filter((path) => path !== '.readers') ?? []
      expect(during?.lists, probe.title).toEqual(expect.arrayContaining(expected))
    }, 10_000)
})
