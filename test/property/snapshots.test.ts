/**
 * Properties of the metadata snapshot codec: any image survives a round trip, and a truncated or corrupt snapshot is
 * rejected.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { concatBytes, MalformedBytesError } from '../../src/base/bytes.ts'
import { directoryId, epoch, nodeId, offset } from '../../src/base/id.ts'
import { applyRecords } from '../../src/cluster/metadata/core/delta/apply.ts'
import { type MetadataImage } from '../../src/cluster/metadata/core/image/image.ts'
import { type MetadataRecord } from '../../src/cluster/metadata/core/records/record.ts'
import {
  encodeSnapshot,
  SnapshotReader,
  type SnapshotContents,
} from '../../src/cluster/metadata/core/snapshot/snapshot-codec.ts'
import { VoterSet } from '../../src/cluster/raft/core/voter-set.ts'
import { imageText } from '../sim/scenarios/checker/image-text.ts'
import { ControllerHarness, idOf } from '../golden/controller/controller-harness.ts'
import { anyAction } from './controller-actions.ts'

const voters = new VoterSet(
  [1, 2, 3].map((id) => ({
    nodeId: nodeId(id),
    directoryId: directoryId(idOf(`node${id}`)),
    endpoints: [{ listener: 'CONTROLLER', host: `node${id}`, port: 7093 }],
  })),
)

function read(
  bytes: Uint8Array,
  { offset: endOffset, epoch: last }: MetadataImage,
): SnapshotContents {
  const reader = new SnapshotReader({ endOffset, epoch: last })
  for (const step of reader.add(bytes)) expect(step).toBeUndefined()
  return reader.finish()
}

/** Record types that the controller in this test does not write: quotas, feature levels, ACLs and users. */
const others: readonly MetadataRecord[] = [
  { type: 'config', resource: 'client/reports', key: 'consumer_byte_rate', value: '1000' },
  { type: 'feature-level', name: 'metadata.version', level: 3 },
  {
    type: 'access-control-entry',
    resourceType: 'topic',
    patternType: 'prefixed',
    name: 'or',
    principal: 'User:ann',
    host: '*',
    operation: 'read',
    permission: 'allow',
  },
  ...(['SCRAM-SHA-512', 'SCRAM-SHA-256'] as const).map((mechanism) => ({
    type: 'user-scram-credential' as const,
    name: 'ann',
    mechanism,
    iterations: 4096,
    salt: Uint8Array.of(1),
    storedKey: Uint8Array.of(2),
    serverKey: Uint8Array.of(3),
  })),
]

test('a snapshot decodes to the original image, which encodes to the same bytes again', async () => {
  await fc.assert(
    fc.property(fc.array(anyAction, { maxLength: 40 }), (actions) => {
      const controller = new ControllerHarness()
      controller.startBrokers(1, 2, 3)
      for (const perform of actions) perform(controller)
      const before = controller.image()
      const position = { offset: before.offset, epoch: epoch(7) }
      const { image } = applyRecords(before, others, position)
      const bytes = concatBytes([...encodeSnapshot({ image, voters })])
      const again = read(bytes, image)
      expect(imageText(again.image)).toBe(imageText(image))
      expect(again.image.offset).toBe(image.offset)
      expect(again.voters).toEqual(voters)
      expect(concatBytes([...encodeSnapshot(again)])).toEqual(bytes)
    }),
    { numRuns: 200 },
  )
})

test('a truncated or corrupt snapshot is rejected, never partly read', async () => {
  const controller = new ControllerHarness()
  controller.startBrokers(1, 2, 3)
  controller.create('a', { partitions: 700, replication: 3 })
  const image = controller.image()
  const batches = [...encodeSnapshot({ image, voters })]
  expect(batches.length).toBeGreaterThan(4)
  const complete = concatBytes(batches)
  expect(read(complete, image).image.topics.size).toBe(1)
  await fc.assert(
    fc.property(fc.nat(complete.length - 1), fc.integer({ min: 1, max: 255 }), (at, change) => {
      const changed = Uint8Array.from(complete)
      changed[at] = (changed[at] ?? 0) ^ change
      expect(() => read(changed, image)).toThrow(MalformedBytesError)
    }),
  )
  for (let count = 0; count < batches.length; count++) {
    const first = concatBytes(batches.slice(0, count))
    expect(() => read(first, image)).toThrow('it is truncated')
    const without = concatBytes(batches.filter((_, index) => index !== count))
    expect(() => read(without, image)).toThrow(MalformedBytesError)
  }
})

test('an empty image survives the round trip', () => {
  const { image } = applyRecords(new ControllerHarness().image(), [], {
    offset: offset(9),
    epoch: epoch(1),
  })
  const bytes = concatBytes([...encodeSnapshot({ image, voters })])
  expect(imageText(read(bytes, image).image)).toBe(imageText(image))
})
