/** Protobuf by the library `@bufbuild/protobuf`, which works from descriptors and compiles nothing. */
import type * as Protobuf from '@bufbuild/protobuf'
import type * as WellKnown from '@bufbuild/protobuf/wkt'
import { type WriterSchema } from '../../engine/ports/schema-codec.ts'
import { library } from './library.ts'

export function protobufLibrary(): typeof Protobuf {
  return library('@bufbuild/protobuf') as typeof Protobuf
}

export function wellKnown(): typeof WellKnown {
  return library('@bufbuild/protobuf/wkt') as typeof WellKnown
}

export function fileDescriptor(bytes: Uint8Array): WellKnown.FileDescriptorProto {
  return protobufLibrary().fromBinary(wellKnown().FileDescriptorProtoSchema, bytes)
}

/** The file of a descriptor, with its imports among `others` and Google's well-known types. Throws when one is missing. */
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

/** The file of a schema that the registry gave. */
export function writerFile({ schema, imports }: WriterSchema): ReturnType<typeof linkedFile> {
  const bytesOf = ({ text }: { readonly text: string }): Uint8Array => Buffer.from(text, 'base64')
  return linkedFile(bytesOf(schema), imports.map(bytesOf))
}

/** The message with a name, which may lack the file's package; without one, the file's first. */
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

/** Where a message stands in its file, as records say it. Entries of maps do not count, as in the file's text. */
export function indexesOf(message: Protobuf.DescMessage): readonly number[] {
  const { parent, file } = message
  if (parent === undefined) return [file.messages.indexOf(message)]
  return [...indexesOf(parent), parent.nestedMessages.indexOf(message)]
}
