/**
 * Converts records of any registered schema to and from JSON text, for the CLI and the console. Reading generates no
 * code from the schema, so it is safe inside a node. Protobuf uses its canonical JSON mapping, with the field names of
 * the .proto file.
 */
import { concatBytes, textOf, utf8 } from '../../base/bytes.ts'
import { setInt32 } from '../../base/fields.ts'
import { parseAvro } from '../../core/schema/avro/parse.ts'
import { avroFromJson, avroToJson } from '../../core/schema/avro/values.ts'
import { Effort } from '../../core/schema/bounds.ts'
import { headBytes, messageAt, messageIndexBytes } from '../../core/schema/framing.ts'
import { parseJson, printJson } from '../../core/schema/json-value.ts'
import { type WriterSchema } from '../../engine/ports/schema-codec.ts'
import { jsonCheck } from './json-codec.ts'
import { spendOnProtobuf } from './protobuf-effort.ts'
import { indexesOf, messageIn, protobufLibrary, writerFile } from './protobuf-library.ts'

/** Both functions throw an error that describes the mismatch. */
export interface RecordJson {
  /**
   * Decodes a key or value, including its header, to one line of JSON. `message` is set for a Protobuf message that is
   * not the first in its file. `budget` limits the number of values that are built.
   */
  readonly read: (
    bytes: Uint8Array,
    effort?: Effort,
  ) => { readonly json: string; readonly message?: string }
  readonly write: (json: string, message: string | undefined) => Uint8Array
}

/** Throws if the schema is invalid. */
export function recordJson(id: number, writer: WriterSchema): RecordJson {
  const { read, write } = { AVRO: ofAvro, JSON: ofJson, PROTOBUF: ofProtobuf }[writer.schema.type](
    writer,
  )
  const head = new Uint8Array(headBytes)
  setInt32(head, 1, id)
  return { read, write: (json, message) => concatBytes([head, write(json, message)]) }
}

function ofAvro({ schema, imports }: WriterSchema): RecordJson {
  const type = parseAvro({ text: schema.text, imports }, { effort: new Effort(), isNew: false })
  return {
    read: (bytes, effort) => ({
      json: printJson(avroToJson(type, bytes.subarray(headBytes), effort)),
    }),
    write: (json) => avroFromJson(type, parseJson(json)),
  }
}

function ofJson({ schema, imports }: WriterSchema): RecordJson {
  let check: ReturnType<typeof jsonCheck> | undefined
  return {
    read: (bytes, effort) => ({
      json: printJson(parseJson(textOf(bytes.subarray(headBytes)), effort)),
    }),
    write: (json) => {
      check ??= jsonCheck(schema.text, { imports })
      const misfit = check(JSON.parse(json))
      if (misfit !== undefined) throw new Error(misfit)
      return utf8(json)
    },
  }
}

function ofProtobuf(writer: WriterSchema): RecordJson {
  const { fromBinary, toBinary, fromJsonString, toJsonString } = protobufLibrary()
  const linked = writerFile(writer)
  const { file, types: registry } = linked
  return {
    read: (bytes, effort) => {
      const { message, at } = messageAt(bytes, {
        top: file.messages,
        nested: (one) => one.nestedMessages,
      })
      if (message === undefined) throw new Error('the schema has no message')
      if (effort !== undefined) spendOnProtobuf(message, bytes.subarray(at), { registry, effort })
      const options = { registry, useProtoFieldName: true, alwaysEmitImplicit: true }
      const json = toJsonString(message, fromBinary(message, bytes.subarray(at)), options)
      return message === file.messages[0] ? { json } : { json, message: message.typeName }
    },
    write: (json, name) => {
      const message = messageIn(linked, name)
      const body = toBinary(message, fromJsonString(message, json, { registry }))
      return concatBytes([messageIndexBytes(indexesOf(message)), body])
    },
  }
}
