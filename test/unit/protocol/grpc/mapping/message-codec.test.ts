/** Messages are loaded one at a time, with the same result as loading their whole file. */
import type { MessageTypeDefinition } from '@grpc/proto-loader'
import { expect, test } from 'vitest'
import { messageCodec } from '../../../../../src/protocol/grpc/mapping/shape-codec.ts'
import { wireTypesOf } from '../../../../../src/protocol/grpc/mapping/wire-types.ts'
import { codecOf, pathOf, serviceFiles } from '../../../../../src/protocol/grpc/proto.ts'

/** A codec is proto-loader's definition, which also describes the message and everything that was loaded with it. */
type Definition = MessageTypeDefinition<object, unknown>

test('a message is loaded with its nested types and without the rest of its file', () => {
  const { fileDescriptorProtos } = messageCodec('cluster', 'MetadataResponse') as Definition
  const loaded = Buffer.concat(fileDescriptorProtos).toString('latin1')
  expect(loaded).toContain('PartitionDescription')
  expect(loaded).not.toContain('CreateTopicsRequest')
})

test('a message that several files import is loaded once', () => {
  expect(messageCodec('groups', 'Hello')).toBe(messageCodec('cluster', 'Hello'))
})

test.each(serviceFiles)(
  'every message of %s.proto has the definition that its file gives it',
  (file) => {
    const messages = Object.entries(wireTypesOf(file)).filter(([, type]) => 'fields' in type)
    expect(messages).not.toHaveLength(0)
    for (const [name] of messages) {
      const inFile = codecOf(pathOf(file), `sluice.v1.${name}`) as Definition
      expect((messageCodec(file, name) as Definition).type).toEqual(inFile.type)
    }
  },
)
