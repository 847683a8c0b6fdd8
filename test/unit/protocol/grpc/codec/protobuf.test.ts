/** Checks the one-pass protobuf writer and the reader against Protobuf-ES, at every boundary of a length prefix or slab. */
import { BinaryWriter } from '@bufbuild/protobuf/wire'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { MalformedBytesError } from '../../../../../src/base/bytes.ts'
import {
  intFieldsUpTo,
  ProtobufReader,
} from '../../../../../src/protocol/grpc/codec/protobuf-reader.ts'
import {
  encodeMessage,
  type ProtobufWriter,
  startMessage,
} from '../../../../../src/protocol/grpc/codec/protobuf-writer.ts'
import { type EncodedMessage } from '../../../../../src/protocol/grpc/codec/wire-message.ts'

type Field =
  | { readonly int: number }
  | { readonly ascii: string }
  | { readonly bytes: Uint8Array }
  | { readonly slices: readonly Uint8Array[] }
  | { readonly nested: readonly Field[] }

const length = fc.oneof(
  fc.integer({ min: 1, max: 140 }),
  fc.integer({ min: 16_360, max: 16_400 }),
  fc.integer({ min: 65_530, max: 65_540 }),
)
const bytes = length.map((count) => new Uint8Array(count).fill(count % 251))
const { fields } = fc.letrec<{ fields: Field[] }>((tie) => ({
  fields: fc.array(
    fc.oneof(
      { maxDepth: 3 },
      fc.record({ int: fc.maxSafeNat() }),
      fc.record({ ascii: length.map((count) => 'x'.repeat(count)) }),
      fc.record({ bytes }),
      fc.record({ slices: fc.array(bytes, { minLength: 1, maxLength: 3 }) }),
      fc.record({ nested: tie('fields') }),
    ),
    { maxLength: 5 },
  ),
}))

function writeFields(writer: ProtobufWriter, list: readonly Field[]): void {
  for (const field of list) {
    if ('int' in field) writer.optionalInt(1, field.int)
    else if ('ascii' in field) writer.ascii(2, field.ascii)
    else if ('bytes' in field) writer.bytes(3, field.bytes)
    else if ('slices' in field) writer.storedRecords(4, field.slices)
    else writer.message(5, writeFields, field.nested)
  }
}

function expectedBytes(list: readonly Field[]): Buffer {
  const writer = new BinaryWriter()
  for (const field of list) {
    if ('int' in field) writer.uint32(8).uint64(field.int)
    else if ('ascii' in field) writer.uint32(18).string(field.ascii)
    else if ('bytes' in field) writer.uint32(26).bytes(field.bytes)
    else if ('slices' in field) writer.uint32(34).bytes(Buffer.concat(field.slices))
    else writer.uint32(42).bytes(expectedBytes(field.nested))
  }
  return Buffer.from(writer.finish())
}

function copied(message: EncodedMessage): Buffer {
  const out = Buffer.alloc(message.length)
  message.copy(out, 0)
  return out
}

function joinedWithReferences(message: EncodedMessage): Buffer {
  const out = Buffer.alloc(message.length - message.referableBytes)
  const references = message.copy(out, 0, true)
  const parts = references.flatMap(({ at, slice }, index) => [
    out.subarray(references[index - 1]?.at ?? 0, at),
    slice,
  ])
  return Buffer.concat([...parts, out.subarray(references.at(-1)?.at ?? 0)])
}

test('messages equal those of Protobuf-ES, also when they are copied after later ones were encoded', async () => {
  await fc.assert(
    fc.property(fc.array(fields, { maxLength: 4 }), (lists) => {
      const messages = lists.map((list) => encodeMessage(writeFields, list))
      for (const [index, message] of messages.entries()) {
        const expected = expectedBytes(lists[index])
        expect(copied(message).equals(expected)).toBe(true)
        expect(joinedWithReferences(message).equals(expected)).toBe(true)
      }
    }),
    { numRuns: 300 },
  )
})

test('a nested message can end at any position of a slab', () => {
  for (let count = 1; count < 3000; count++) {
    const inner = { nested: [{ ascii: 'x'.repeat((count % 200) + 1) }, { int: 2 ** 53 - 1 }] }
    const list = [{ nested: [{ nested: [inner, { bytes: new Uint8Array(20_000) }] }] }]
    expect(copied(encodeMessage(writeFields, list)).equals(expectedBytes(list))).toBe(true)
  }
})

test('a message that fails to encode leaves nothing in the next one', () => {
  const failing = [{ bytes: new Uint8Array(9) }, { nested: [{ int: -1 }] }]
  expect(() => encodeMessage(writeFields, failing)).toThrow('cannot encode the number -1')
  expect(startMessage().finish().length).toBe(0)
})

test('the reader skips unknown fields of every wire type and number, whatever their value', () => {
  const writer = new BinaryWriter()
  writer.uint32(8).uint64(2 ** 53 - 1)
  writer.uint32(3 * 8).int64(-1)
  writer.uint32(1000 * 8).int64(-1)
  writer.uint32(4 * 8 + 1).double(1.5)
  writer.uint32(5 * 8 + 5).float(1.5)
  writer.uint32(999 * 8 + 2).string('unknown')
  writer.uint32(6 * 8 + 2).string('known')
  writer.uint32(16).uint64(7)
  const reader = new ProtobufReader(Buffer.from(writer.finish()))
  const ints = intFieldsUpTo(2)
  expect([reader.next(ints), reader.next(ints), reader.text()]).toEqual([999, 6, 'known'])
  expect([reader.next(ints), ints[1], ints[2], ints.length]).toEqual([0, 2 ** 53 - 1, 7, 3])
})

test.each([
  ['a tag without a value', [8]],
  ['a number that does not end', [8, 128]],
  ['a number of eleven bytes', [24, ...Array<number>(10).fill(128), 0]],
  ['a negative number in a known field', [8, ...Array<number>(9).fill(255), 1]],
  ['a length beyond the message', [10, 2, 0]],
  ['a fixed-size value beyond the message', [13, 0, 0, 0]],
  ['a group', [11, 12]],
  ['field number 0', [2, 0]],
])('the reader rejects %s', (_, input) => {
  // The bytes after the end would complete the field.
  const reader = new ProtobufReader(Buffer.from([10, input.length, ...input, 1, 1, 1]))
  expect(reader.next([])).toBe(1)
  expect(() => reader.message((nested) => nested.next(intFieldsUpTo(2)))).toThrow(
    MalformedBytesError,
  )
})
