/**
 * Loads `@bufbuild/protobuf` and resolves descriptors with it. The library works from descriptors and generates no
 * code.
 */
import type * as Protobuf from '@bufbuild/protobuf'
import type * as WellKnown from '@bufbuild/protobuf/wkt'
import { type WriterSchema } from '../../engine/ports/schema-codec.ts'
import { loadLibrary } from './library.ts'

export function protobufLibrary(): typeof Protobuf {
  return loadLibrary('@bufbuild/protobuf') as typeof Protobuf
}

export function wellKnown(): typeof WellKnown {
  return loadLibrary('@bufbuild/protobuf/wkt') as typeof WellKnown
}

export function fileDescriptor(bytes: Uint8Array): WellKnown.FileDescriptorProto {
  return protobufLibrary().fromBinary(wellKnown().FileDescriptorProtoSchema, bytes)
}

/**
 * Links a file descriptor with its imports, which must be in `others` or among Google's well-known types. Throws if one
 * is missing.
 */
export function linkedFile(
  main: Uint8Array,
  others: readonly Uint8Array[],
): { file: Protobuf.DescFile; types: Protobuf.Registry } {
  const builtIn = Object.entries(wellKnown()).flatMap(([name, value]) =>
    name.startsWith('file_') ? [value as Protobuf.DescFile] : [],
  )
  const [proto, imported] = [fileDescriptor(main), others.map(fileDescriptor)]
  const types = protobufLibrary().createFileRegistry(
    proto,
    (path) =>
      builtIn.find((one) => one.proto.name === path) ?? imported.find(({ name }) => name === path),
  )
  const file = types.getFile(proto.name)
  if (file === undefined) throw new Error(`${proto.name} is missing`)
  return { file, types }
}

/** Links the descriptors of a schema that was fetched from the registry. */
export function writerFile({ schema, imports }: WriterSchema): ReturnType<typeof linkedFile> {
  const bytesOf = ({ text }: { readonly text: string }): Uint8Array => Buffer.from(text, 'base64')
  return linkedFile(bytesOf(schema), imports.map(bytesOf))
}

/** Finds a message by name, with or without the file's package. Without a name, returns the file's first message. */
export function messageIn(
  { file, types }: ReturnType<typeof linkedFile>,
  name: string | undefined,
): Protobuf.DescMessage {
  const found =
    name === undefined
      ? file.messages[0]
      : (types.getMessage(`${file.proto.package}.${name}`) ?? types.getMessage(name))
  if (found?.file === file) return found
  const names = file.messages.map((one) => one.name).join(', ')
  throw new Error(`the schema has no message${name === undefined ? '' : ` ${name}, only ${names}`}`)
}

/** The message indexes of a type, as written in records. Map entry types are not counted, as in the .proto text. */
export function indexesOf(message: Protobuf.DescMessage): readonly number[] {
  const { parent, file } = message
  if (parent === undefined) return [file.messages.indexOf(message)]
  return [...indexesOf(parent), parent.nestedMessages.indexOf(message)]
}
