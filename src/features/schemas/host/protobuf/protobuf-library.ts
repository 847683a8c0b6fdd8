/**
 * Loads `@bufbuild/protobuf` and resolves descriptors with it. The library works from descriptors and generates no
 * code.
 */
import type * as Protobuf from '@bufbuild/protobuf'
import type * as WellKnown from '@bufbuild/protobuf/wkt'
import { builtInTexts, isBuiltIn } from '../../core/protobuf/built-in.ts'
import { descriptorOf } from '../../core/protobuf/write-descriptor.ts'
import { type WriterSchema } from '../../core/schema-codec.ts'
import { loadLibrary } from '../library.ts'

export function protobufLibrary(): typeof Protobuf {
  return loadLibrary('@bufbuild/protobuf') as typeof Protobuf
}

export function wellKnown(): typeof WellKnown {
  return loadLibrary('@bufbuild/protobuf/wkt') as typeof WellKnown
}

function fileDescriptor(bytes: Uint8Array): WellKnown.FileDescriptorProto {
  return protobufLibrary().fromBinary(wellKnown().FileDescriptorProtoSchema, bytes)
}

export interface LinkedFile {
  readonly file: Protobuf.DescFile
  readonly types: Protobuf.Registry
}

/**
 * Links the last of the descriptors. Each must follow its imports, except for built-in files. Throws if an import is
 * missing.
 */
export function linkedFile(descriptors: readonly Uint8Array[]): LinkedFile {
  const { create, createFileRegistry, createRegistry } = protobufLibrary()
  const wellKnownFiles = Object.entries(wellKnown()).flatMap(([name, value]) =>
    name.startsWith('file_') ? [value as Protobuf.DescFile] : [],
  )
  const libraryFileAt = (path: string): WellKnown.FileDescriptorProto | undefined =>
    wellKnownFiles.find((one) => one.proto.name === path)?.proto
  const protos: WellKnown.FileDescriptorProto[] = []
  const paths = new Set<string>()
  const add = (proto: WellKnown.FileDescriptorProto): void => {
    for (const path of proto.dependency) {
      const builtIn = paths.has(path) ? undefined : (libraryFileAt(path) ?? builtInFileAt(path))
      if (builtIn !== undefined) add(builtIn)
    }
    // An unknown built-in file can only have been imported for its options.
    const isKept = (path: string): boolean => paths.has(path) || !isBuiltIn(path)
    if (!proto.dependency.every(isKept)) proto.dependency = proto.dependency.filter(isKept)
    protos.push(proto)
    paths.add(proto.name)
  }
  const given = descriptors.map(fileDescriptor)
  for (const proto of given)
    add(proto === given.at(-1) ? proto : (libraryFileAt(proto.name) ?? proto))
  const own = createFileRegistry(create(wellKnown().FileDescriptorSetSchema, { file: protos }))
  const file = own.getFile(given.at(-1)?.name ?? '')
  if (file === undefined) throw new Error('the schema has no descriptor')
  // An Any can hold a well-known type that the schema does not import.
  return { file, types: createRegistry(...wellKnownFiles, own) }
}

function builtInFileAt(path: string): WellKnown.FileDescriptorProto | undefined {
  const text = builtInTexts.get(path)
  return text === undefined ? undefined : fileDescriptor(descriptorOf({ text, imports: [] }, path))
}

/** Links the descriptors of a schema that was fetched from the registry. */
export function writerFile({ schema, imports }: WriterSchema): LinkedFile {
  return linkedFile([...imports, schema].map(({ text }) => Buffer.from(text, 'base64')))
}

/** Finds a message by name, with or without the file's package. Without a name, returns the file's first message. */
export function messageIn(
  { file, types }: LinkedFile,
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
