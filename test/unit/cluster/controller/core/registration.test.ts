/** Tests broker registration, heartbeats and fencing. */
import { expect, test } from 'vitest'
import { clusterId, incarnationId, nodeId, offset, topicId } from '../../../../../src/base/id.ts'
import { partitionIndex, epoch } from '../../../../../src/base/id.ts'
import { type RegisterBrokerRequest } from '../../../../../src/protocol/core/api/register-broker.ts'
import { ControllerHarness, idOf } from '../../../../golden/controller/controller-harness.ts'
import { supportedFeatures } from '../../../../../src/cluster/metadata/core/features.ts'

function requestOf(changes: Partial<RegisterBrokerRequest>): RegisterBrokerRequest {
  return {
    brokerId: nodeId(1),
    clusterId: clusterId(idOf('cluster')),
    incarnationId: incarnationId(idOf('life')),
    endpoints: [{ listener: 'CLIENT', host: 'h', port: 1 }],
    features: supportedFeatures,
    directories: [
      {
        directoryId: idOf('dir') as never,
        wasClean: true,
        uncleanLogs: [],
        mayMissLogs: false,
      },
    ],
    hasUnopenedDirectory: false,
    ...changes,
  }
}

test('the broker epoch is the offset of the registration, and a retry gets the same epoch', () => {
  const harness = new ControllerHarness()
  const first = harness.request('register-broker', requestOf({}))
  expect(first).toEqual({ ok: true, value: { brokerEpoch: 2 } })
  const retry = harness.request('register-broker', requestOf({}))
  expect(retry).toEqual(first)
  expect(harness.records()).toEqual([])
})

test('a wrong cluster ID, missing directories or listeners, and an unsupported version are rejected', () => {
  const harness = new ControllerHarness()
  const codeOf = (changes: Partial<RegisterBrokerRequest>): string => {
    const outcome = harness.request('register-broker', requestOf(changes))
    return outcome.ok ? 'ok' : outcome.code
  }
  expect(codeOf({ clusterId: clusterId(idOf('other')) })).toBe('INCONSISTENT_CLUSTER_ID')
  expect(codeOf({ directories: [] })).toBe('INVALID_REQUEST')
  expect(codeOf({ endpoints: [] })).toBe('INVALID_REQUEST')
  expect(codeOf({ features: [{ name: 'metadata.version', min: 10, max: 11 }] })).toBe(
    'UNSUPPORTED_VERSION',
  )
})

test('a heartbeat with a stale broker epoch is rejected', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  const before = harness.image().brokers.get(nodeId(1))
  harness.register(1)
  const heartbeat = harness.request('broker-heartbeat', {
    brokerId: nodeId(1),
    brokerEpoch: before?.epoch ?? (0 as never),
    metadataOffset: harness.image().offset,
    wantsFence: false,
    wantsShutdown: false,
    waitMsMax: 0,
    offlineDirectoryIds: [],
    movedReplicas: [],
    leaderless: { logs: [] },
  })
  expect(heartbeat).toMatchObject({ ok: false, code: 'STALE_BROKER_EPOCH' })
  expect(harness.heartbeat(7)).toMatchObject({ ok: false, code: 'BROKER_ID_NOT_REGISTERED' })
})

test('a heartbeat that changes nothing writes nothing', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  expect(harness.heartbeat(1)).toEqual({
    ok: true,
    value: { isCaughtUp: true, isFenced: false, mayShutdown: false },
  })
  expect(harness.records()).toEqual([])
})

test('a fenced broker is unfenced only when it has applied its own fencing', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  const { offset: before } = harness.image()
  harness.fence(1)
  expect(harness.heartbeat(1, { applied: before })).toMatchObject({ value: { isFenced: true } })
  expect(harness.heartbeat(1)).toMatchObject({ value: { isFenced: false } })
})

test('fencing an already fenced broker writes nothing', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  harness.fence(1)
  expect(harness.fence(1)).toEqual({ ok: true, value: { fenced: [] } })
  expect(harness.records()).toEqual([])
})

test('an unclean log leaves the ISR and ELR in the same batch as the registration', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1, 2, 3)
  harness.create('t', { assignments: [[1, 2, 3]] })
  harness.alterIsr('t', 0, { isr: [1] })
  expect(harness.partition('t', 0)).toMatchObject({ isr: [1], elr: [2, 3] })
  harness.register(2, {
    uncleanLogs: [
      {
        topicId: harness.image().topicIds.get('t') ?? topicId(idOf('none')),
        partition: partitionIndex(0),
        reason: 'corrupt',
        lastEpoch: epoch(0),
        endOffset: offset(3),
      },
    ],
  })
  expect(harness.partition('t', 0)).toMatchObject({ isr: [1], elr: [3], lastKnownElr: [2] })
})

test('a broker without an online directory gets no replicas', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1, 2)
  harness.heartbeat(2, { offline: ['dir2'] })
  expect(harness.create('t', { partitions: 1, replication: 2 })).toMatchObject({
    value: { topics: [{ error: { code: 'INVALID_REPLICATION_FACTOR' } }] },
  })
})

// A process exits on DUPLICATE_BROKER_REGISTRATION. On STALE_BROKER_EPOCH it would register again indefinitely.
test('a replaced process gets a duplicate ID error, and a delayed request from the same directory is stale', () => {
  const harness = new ControllerHarness()
  const earlier = { incarnation: 'earlier', directories: ['first'] }
  harness.register(1, earlier)
  harness.remembered.add(idOf(earlier.incarnation))
  harness.register(1, { directories: ['second'] })
  harness.heartbeat(1)
  harness.alive.add(nodeId(1))
  expect(harness.register(1, earlier)).toMatchObject({ code: 'DUPLICATE_BROKER_REGISTRATION' })
  const late = { ...earlier, directories: ['second'] }
  expect(harness.register(1, late)).toMatchObject({ code: 'STALE_BROKER_EPOCH' })
})
