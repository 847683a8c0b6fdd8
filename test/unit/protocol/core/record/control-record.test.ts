/** Tests the encoding of the control records of the metadata log. */
import { expect, test } from 'vitest'
import { directoryId, epoch, nodeId, offset } from '../../../../../src/base/id.ts'
import { isControl } from '../../../../../src/protocol/core/record/batch-header.ts'
import { readRecords } from '../../../../../src/protocol/core/record/batch-reader.ts'
import {
  encodeBatch,
  type RecordToEncode,
} from '../../../../../src/protocol/core/record/batch-writer.ts'
import {
  decodeControlRecord,
  encodeControlRecord,
  type ControlRecord,
} from '../../../../../src/protocol/core/record/control-record.ts'

const one = { nodeId: nodeId(1), directoryId: directoryId('AAAAAAAAAAEAAAAAAAAAAg') }
const two = { nodeId: nodeId(2), directoryId: directoryId('__________0AAAAAAAAABA') }

function roundTrip(records: readonly RecordToEncode[]): readonly ControlRecord[] {
  const batch = encodeBatch({
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
    isControl: true,
    records,
  })
  expect(isControl(batch, 0)).toBe(true)
  return readRecords(batch, 0).map(decodeControlRecord)
}

test('a leader change and a voter set survive a round trip', () => {
  const change = {
    type: 'leader-change',
    leaderId: nodeId(2),
    voters: [one, two],
    grantingVoters: [two],
  } as const
  const endpoints = [{ listener: 'CONTROLLER', host: '::1', port: 65_535 }]
  const voters = {
    type: 'voters',
    voters: [
      { ...one, endpoints },
      { ...two, endpoints: [] },
    ],
  } as const
  const records = [encodeControlRecord(change, 5), encodeControlRecord(voters, 6)]
  expect(roundTrip(records)).toEqual([change, voters])
})

test('an unknown control record type decodes as unknown instead of failing', () => {
  const key = new Uint8Array([0, 0, 0, 5])
  expect(roundTrip([{ key, timestampMs: 0 }])).toEqual([{ type: 'unknown', typeNumber: 5 }])
})
