/** Pins the binary encoding of metadata records, and tests the errors for unknown ones. */
import { expect, test } from 'vitest'
import {
  brokerEpoch,
  directoryId,
  incarnationId,
  nodeId,
  offset,
  partitionEpoch,
  partitionIndex,
  topicId,
  epoch,
} from '../../../../../src/base/id.ts'
import {
  decodeRecord,
  encodeRecord,
} from '../../../../../src/cluster/metadata/core/record-codec.ts'
import { type Acl } from '../../../../../src/protocol/core/security/acl.ts'
import { type MetadataRecord } from '../../../../../src/cluster/metadata/core/records/record.ts'

const topic = topicId('AAECAwQFBgcICQoLDA0ODw')
const directory = directoryId('EBESExQVFhcYGRobHB0eHw')
const ids = (...values: readonly number[]): readonly ReturnType<typeof nodeId>[] =>
  values.map(nodeId)

const acl: Acl = {
  resourceType: 'topic',
  patternType: 'prefixed',
  name: 'o',
  principal: 'User:a',
  host: '*',
  operation: 'read',
  permission: 'allow',
}

const golden: readonly (readonly [string, MetadataRecord])[] = [
  [
    '01 0000 01 02 202122232425262728292a2b2c2d2e2f 02 06 434c49 02 68 1bb4 01 02 72 02 02 66 02 04 02 101112131415161718191a1b1c1d1e1f 02 000102030405060708090a0b0c0d0e0f 04 00 01 0a 0000000000000064',
    {
      type: 'register-broker',
      brokerId: nodeId(1),
      incarnationId: incarnationId('ICEiIyQlJicoKSorLC0uLw'),
      endpoints: [{ listener: 'CLI', host: 'h', port: 7092 }],
      rack: 'r',
      features: [{ name: 'f', min: 1, max: 2 }],
      directoryIds: [directory],
      uncleanLogs: [
        {
          topicId: topic,
          partition: partitionIndex(2),
          reason: 'interval',
          lastEpoch: epoch(5),
          endOffset: offset(100),
        },
      ],
    },
  ],
  [
    '01 0011 01 02 0000000000000007 03 00 01',
    {
      type: 'broker-registration-change',
      brokerId: nodeId(1),
      brokerEpoch: brokerEpoch(7),
      isFenced: false,
      inControlledShutdown: true,
    },
  ],
  [
    '01 0001 01 02 0000000000000007',
    { type: 'unregister-broker', brokerId: nodeId(1), brokerEpoch: brokerEpoch(7) },
  ],
  [
    '01 0002 01 02 74 000102030405060708090a0b0c0d0e0f',
    { type: 'topic', name: 't', topicId: topic },
  ],
  [
    '01 000f 01 02 0000000000000007 00000000000003e8',
    {
      type: 'producer-ids',
      brokerId: nodeId(1),
      brokerEpoch: brokerEpoch(7),
      nextProducerId: 1000,
    },
  ],
  ['01 0009 01 000102030405060708090a0b0c0d0e0f', { type: 'remove-topic', topicId: topic }],
  [
    '01 0003 01 000102030405060708090a0b0c0d0e0f 06 04 02 04 02 101112131415161718191a1b1c1d1e1f 02 02 02 04 00 00 00 01 02',
    {
      type: 'partition',
      topicId: topic,
      partition: partitionIndex(3),
      replicas: ids(1, 2),
      directories: [directory],
      isr: ids(1),
      elr: ids(2),
      lastKnownElr: [],
      addingReplicas: [],
      removingReplicas: [],
      leader: nodeId(1),
    },
  ],
  [
    '01 0005 01 000102030405060708090a0b0c0d0e0f 00 0086 02 04 00 04',
    {
      type: 'partition-change',
      topicId: topic,
      partition: partitionIndex(0),
      isr: ids(2),
      elr: [],
      leader: nodeId(2),
    },
  ],
  [
    '01 0005 01 000102030405060708090a0b0c0d0e0f 00 0340 02 101112131415161718191a1b1c1d1e1f',
    {
      type: 'partition-change',
      topicId: topic,
      partition: partitionIndex(0),
      directories: [directory],
      leader: 'none',
      isUnclean: true,
    },
  ],
  [
    '01 0004 01 08 63 6c 2f 78 04 6b 6b 01 02 76',
    { type: 'config', resource: 'cl/x', key: 'kk', value: 'v' },
  ],
  ['01 000c 01 02 66 02', { type: 'feature-level', name: 'f', level: 1 }],
  ['01 0014 01', { type: 'no-op' }],
  [
    '01 03eb 01 04 01 0261 0262 06 0000000000000007',
    {
      type: 'broker-demotion',
      brokerId: nodeId(2),
      demotion: { cause: 'a', detail: 'b' },
      count: 3,
      atMs: 7,
    },
  ],
  [
    '01 03ec 01 000102030405060708090a0b0c0d0e0f 01 06',
    { type: 'topic-target-factor', topicId: topic, replicationFactor: 3 },
  ],
  ['01 03ea 01 d20f 02', { type: 'broker-machine', brokerId: nodeId(1001), machine: nodeId(1) }],
  [
    '01 03e8 01 02 0000000000000007 01 00 0000000000000009',
    {
      type: 'broker-state',
      brokerId: nodeId(1),
      brokerEpoch: brokerEpoch(7),
      isFenced: true,
      inControlledShutdown: false,
      changeOffset: offset(9),
    },
  ],
  [
    '01 03e9 01 000102030405060708090a0b0c0d0e0f 00 04 06 02',
    {
      type: 'partition-state',
      topicId: topic,
      partition: partitionIndex(0),
      leaderEpoch: epoch(2),
      partitionEpoch: partitionEpoch(3),
      uncleanElectionCount: 1,
    },
  ],
  ['01 0012 01 02 04 02 6f 0c 557365723a61 02 2a 03 03', { type: 'access-control-entry', ...acl }],
  [
    '01 0013 01 02 04 02 6f 0c 557365723a61 02 2a 03 03',
    { type: 'remove-access-control-entry', ...acl },
  ],
  [
    '01 000b 01 02 61 01 8040 02 01 04 0203 02 04',
    {
      type: 'user-scram-credential',
      name: 'a',
      mechanism: 'SCRAM-SHA-256',
      iterations: 4096,
      salt: Uint8Array.of(1),
      storedKey: Uint8Array.of(2, 3),
      serverKey: Uint8Array.of(4),
    },
  ],
  [
    '01 0016 01 02 61 02',
    { type: 'remove-user-scram-credential', name: 'a', mechanism: 'SCRAM-SHA-512' },
  ],
]

function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}

test('the encoding of each record is stable, so that old logs stay readable', () => {
  for (const [bytes, record] of golden) {
    expect(hex(encodeRecord(record))).toBe(bytes.replaceAll(' ', ''))
  }
})

test('an unknown type, version or frame is an error that names it', () => {
  expect(decodeRecord(Uint8Array.of(1, 0, 99, 1))).toEqual({
    ok: false,
    message: 'metadata record type 99 is unknown.',
  })
  expect(decodeRecord(Uint8Array.of(1, 0, 20, 2))).toEqual({
    ok: false,
    message: 'version 2 of metadata record no-op is unknown; this build reads 1 to 1.',
  })
  expect(decodeRecord(Uint8Array.of(2, 0, 20, 1))).toEqual({
    ok: false,
    message: 'metadata record frame version 2 is unknown.',
  })
})

test('a mirror record has version 2 only if it holds OAuth options that version 1 lacks', () => {
  const login = { mechanism: 'OAUTHBEARER', username: 'u', password: 'p' } as const
  const mirrorWith = (options: object): MetadataRecord => ({
    type: 'mirror',
    sourceId: 's',
    phase: 'running',
    promotedNames: [],
    aclKeys: [],
    users: [],
    settings: {
      from: 'f',
      topics: 't',
      groups: 'g',
      copiesAcls: true,
      syncMs: 1,
      login: { ...login, ...options },
    },
  })
  for (const [options, version, added] of [
    [{}, '01', ''],
    [{ extensions: [{ name: 'a', value: 'b' }] }, '02', '01 02 0261 0262 00'],
    [{ tokenCa: 'c' }, '02', '00 01 0263'],
  ] as const) {
    const record = mirrorWith(options)
    const expected = `01 0460 ${version} 0273 00 0266 01 03 0275 0270 00 00 ${added} 00 0274 00 0267 01 00 0000000000000001 00 00 00`
    expect(hex(encodeRecord(record))).toBe(expected.replaceAll(' ', ''))
    expect(decodeRecord(encodeRecord(record))).toEqual({ ok: true, record })
  }
})
