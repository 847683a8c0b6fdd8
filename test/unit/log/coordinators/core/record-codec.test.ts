/** Tests that the encoding of member metadata distinguishes classic-protocol from consumer-protocol members. */
import { expect, test } from 'vitest'
import {
  type GroupRecord,
  type MemberMetadata,
} from '../../../../../src/log/coordinators/core/group/records.ts'
import { codec } from './coordinator-fixture.ts'

const metadata: MemberMetadata = {
  clientId: 'app',
  host: '10.0.0.1',
  topicNames: ['orders'],
  rebalanceTimeoutMs: 30_000,
}

function roundTrip(value: MemberMetadata): GroupRecord | undefined {
  const record: GroupRecord = { type: 'member', groupId: 'billing', memberId: 'm1', value }
  return codec.decode(codec.encode(record))
}

test('a consumer-protocol member is not decoded as a classic member', () => {
  expect(roundTrip(metadata)).toMatchObject({ value: metadata })
  expect(roundTrip(metadata)).not.toHaveProperty('value.classic')
})

test('a classic member’s session timeout and protocols survive a round trip', () => {
  const protocols = [{ name: 'range', metadata: Uint8Array.of(1, 2) }]
  const classic = { sessionTimeoutMs: 10_000, protocols }
  expect(roundTrip({ ...metadata, classic })).toMatchObject({ value: { classic } })
})

test.each([metadata, { ...metadata, topicPattern: 'o.*', principal: 'User:ann' }])(
  'a consumer-protocol member’s record ends with a null that both Kafka and older nodes can read',
  (value) => {
    const record = { type: 'member', groupId: 'billing', memberId: 'm1', value } as const
    const [tag, length, ...varint] = codec.encode(record).value?.slice(-4) ?? []
    expect({ tag, length, varint }).toEqual({ tag: 0, length: 1, varint: [0x80, 0x00] })
    expect(roundTrip(value)).toMatchObject({ value })
  },
)
