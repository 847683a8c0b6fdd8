/** Writes and reads one message of Protobuf: a type that `protoc-gen-es` has generated, or one of the text of a .proto file. */
import type { DescFile, DescMessage } from '@bufbuild/protobuf'
import { setInt32 } from '../../base/fields.ts'
import { type SchemaImport } from '../../core/api/schemas.ts'
import { headBytes, messageAt, messageIndexBytes } from '../../core/schema/framing.ts'
import { isBuiltIn } from '../../core/schema/protobuf/file.ts'
import { linkProto } from '../../core/schema/protobuf/link.ts'
import { ownEntry } from '../../base/own-entry.ts'
import { parseProto } from '../../core/schema/protobuf/parse.ts'
import { descriptorOf } from '../../core/schema/protobuf/write-descriptor.ts'
import {
  type SchemaCodec,
  type SchemaFile,
  type WriterSchema,
} from '../../engine/ports/schema-codec.ts'
import { sentenceOf } from './misfit.ts'
import {
  fileDescriptor,
  indexesOf,
  linkedFile,
  messageIn,
  protobufLibrary,
  wellKnown,
} from './protobuf-library.ts'
import { messageMisfit } from './protobuf-misfit.ts'

/** For a generated type. Its file is registered as a descriptor. */
export function generatedCodec<T>(message: DescMessage): SchemaCodec<T> {
  const fileOf = ({ proto, dependencies }: DescFile): SchemaFile => ({
    text: Buffer.from(
      protobufLibrary().toBinary(wellKnown().FileDescriptorProtoSchema, proto),
    ).toString('base64'),
    imports: dependencies.flatMap((one) =>
      isBuiltIn(one.proto.name) ? [] : [{ name: one.proto.name, ...fileOf(one) }],
    ),
  })
  return codecOf(message, fileOf(message.file))
}

/** For the text of a file; `texts` has those that it imports, by their paths. Throws when it is no schema. */
export function textCodec<T>(
  text: string,
  name: string | undefined,
  texts: Readonly<Record<string, string>>,
): SchemaCodec<T> {
  const imports: SchemaImport[] = []
  const fileOf = (source: string, path: readonly string[]): SchemaFile => ({
    text: source,
    imports: parseProto(source).imports.flatMap(({ path: next }) => {
      if (isBuiltIn(next)) return []
      const imported = ownEntry(texts, next)
      if (imported === undefined)
        throw new Error(`it imports ${next}: give its text, { imports: { '${next}': text } }`)
      if (path.includes(next)) throw new Error(`${next} imports itself`)
      const file = fileOf(imported, [...path, next])
      if (!imports.some((one) => one.name === next)) imports.push({ name: next, text: imported })
      return [{ name: next, ...file }]
    }),
  })
  const file = fileOf(text, [])
  linkProto({ text, imports }, { isNew: true })
  const others = imports.map((one, index) =>
    descriptorOf({ text: one.text, imports: imports.slice(0, index) }, one.name),
  )
  return codecOf(
    messageIn(linkedFile(descriptorOf({ text, imports }, 'schema.proto'), others), name),
    file,
  )
}

function codecOf<T>(message: DescMessage, file: SchemaFile): SchemaCodec<T> {
  const { create, toBinary, fromBinary } = protobufLibrary()
  const place = messageIndexBytes(indexesOf(message))
  const bodyAt = headBytes + place.length
  return {
    type: 'PROTOBUF',
    file,
    write: (value, id) => {
      if (typeof value !== 'object' || value === null)
        throw new Error(`a ${message.typeName} is an object, not ${String(value)}`)
      const misfit = messageMisfit(message, value)
      if (misfit !== undefined) throw new Error(sentenceOf(misfit))
      const body = toBinary(message, create(message, value as Record<string, unknown>))
      // Not cut from a `RecordMemory`: after this library's own arrays that measured 15 % slower.
      const record = new Uint8Array(bodyAt + body.length)
      setInt32(record, 1, id)
      for (let index = 0; index < place.length; index++)
        record[headBytes + index] = place[index] ?? 0
      record.set(body, bodyAt)
      return record
    },
    readerFor: (writer) => {
      const names = writer === undefined ? ownNames(message.file.messages) : writerNames(writer)
      const nested = { top: names, nested: (one: MessageName) => one.nested }
      return (bytes) => {
        const { message: written, at } = messageAt(bytes, nested)
        if (written?.name === message.name) return fromBinary(message, bytes.subarray(at)) as T
        throw new Error(
          `the record is a ${written?.name ?? 'message that its schema lacks'}, and this serde reads ${message.name}`,
        )
      }
    },
  }
}

/** Fields are known by their numbers, so a writer's file is needed only to tell which of its messages a record is. */
interface MessageName {
  readonly name: string
  readonly nested: readonly MessageName[]
}

function ownNames(messages: readonly DescMessage[]): readonly MessageName[] {
  return messages.map(({ name, nestedMessages }) => ({ name, nested: ownNames(nestedMessages) }))
}

function writerNames({ schema }: WriterSchema): readonly MessageName[] {
  const namesOf = (messages: readonly DescMessage['proto'][]): readonly MessageName[] =>
    messages.map(({ name, nestedType }) => ({ name, nested: namesOf(nestedType) }))
  return namesOf(fileDescriptor(Buffer.from(schema.text, 'base64')).messageType)
}
