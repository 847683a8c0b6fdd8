/**
 * Builds the file descriptors that the reflection service serves. `proto-loader` provides descriptors from protobufjs,
 * but the Go and buf parsers reject them: type names are relative, map entries are named after their field, and
 * optional fields look like oneof members. This file fixes all three.
 */
import {
  type MessageTypeDefinition,
  loadSync,
  type Options,
  type PackageDefinition,
} from '@grpc/proto-loader'
import { present } from '../../../base/assert.ts'
import { codecIn, pathOf, serviceFiles } from '../proto.ts'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** A .proto file as the reflection service serves it. */
export interface DescribedFile {
  readonly name: string
  /** Fully qualified names of all symbols that the file defines. */
  readonly symbols: ReadonlySet<string>
  /** A serialized FileDescriptorProto. */
  readonly bytes: Buffer
}

interface FieldDescriptor {
  readonly name: string
  readonly label: string
  typeName?: string
  oneofIndex?: number
  proto3Optional?: boolean
}

interface MessageDescriptor {
  name: string
  readonly field: FieldDescriptor[]
  readonly nestedType: MessageDescriptor[]
  readonly enumType: { readonly name: string }[]
  readonly oneofDecl: { readonly name: string }[]
  readonly options?: { readonly mapEntry?: boolean } | null
}

interface FileDescriptor {
  readonly name: string
  readonly package: string
  readonly messageType: MessageDescriptor[]
  readonly enumType: { readonly name: string }[]
  readonly service: { readonly name: string; readonly method: { readonly name: string }[] }[]
}

/** Builds the descriptors of all services. The result is not cached. */
export function describedFiles(): readonly DescribedFile[] {
  const codec = codecIn<object, FileDescriptor>(
    loadWith(['grpc/reflection/descriptors.proto'], { longs: Number, enums: String, arrays: true }),
    'google.protobuf.FileDescriptorProto',
  )
  const read = (paths: readonly string[], message: string): FileDescriptor =>
    codec.deserialize(descriptorOf(paths, message))
  const reflection = read(
    ['grpc/reflection/v1/reflection.proto'],
    'grpc.reflection.v1.ErrorResponse',
  )
  const files = [
    read(serviceFiles.map(pathOf), 'sluice.v1.Hello'),
    read(['grpc/health/v1/health.proto'], 'grpc.health.v1.HealthCheckRequest'),
    reflection,
    toV1Alpha(reflection),
  ]
  return files.map((file) => {
    const symbols = symbolsOf(file)
    for (const message of file.messageType) fixMessage(message, file.package, symbols)
    return { name: file.name, symbols: new Set(symbols.values()), bytes: codec.serialize(file) }
  })
}

/**
 * Returns the serialized descriptor of the files of one package. The loader attaches it to every message of the
 * package.
 */
function descriptorOf(paths: readonly string[], message: string): Buffer {
  const definition = present(loadWith(paths, { keepCase: true })[message], message)
  // The type of `loadWith`'s result lacks this field.
  const { fileDescriptorProtos } = definition as unknown as MessageTypeDefinition<object, object>
  return present(fileDescriptorProtos[0], 'a descriptor')
}

/** Copies the reflection descriptor for v1alpha, which differs from v1 only in its package name. */
function toV1Alpha(file: FileDescriptor): FileDescriptor {
  const text = JSON.stringify(file).replaceAll(/reflection([._])v1/g, 'reflection$1v1alpha')
  return JSON.parse(text) as FileDescriptor
}

/** Maps each type name that protobufjs uses to the correct name. They differ only for map entries. */
function symbolsOf(file: FileDescriptor): Map<string, string> {
  const symbols = new Map<string, string>()
  const add = (scope: string, message: MessageDescriptor): void => {
    const referred = `${scope}.${message.name}`
    if (message.options?.mapEntry === true) message.name += 'Entry'
    symbols.set(referred, `${scope}.${message.name}`)
    for (const nested of message.nestedType) add(referred, nested)
    for (const { name } of message.enumType)
      symbols.set(`${referred}.${name}`, `${referred}.${name}`)
  }
  const addName = (name: string): unknown => symbols.set(name, name)
  for (const message of file.messageType) add(file.package, message)
  for (const { name } of file.enumType) addName(`${file.package}.${name}`)
  for (const { name, method } of file.service) {
    addName(`${file.package}.${name}`)
    for (const each of method) addName(`${file.package}.${name}.${each.name}`)
  }
  return symbols
}

function fixMessage(
  message: MessageDescriptor,
  scope: string,
  symbols: ReadonlyMap<string, string>,
): void {
  const fullName = `${scope}.${message.name}`
  for (const field of message.field) {
    if (field.typeName !== undefined)
      field.typeName = absoluteName(field.typeName, fullName, symbols)
    const oneof = message.oneofDecl[field.oneofIndex ?? -1]
    if (oneof?.name === `_${field.name}`) field.proto3Optional = true
  }
  for (const nested of message.nestedType) fixMessage(nested, fullName, symbols)
}

/** Resolves a relative name to `.package.Message.Name`, searching from the innermost scope outwards as protoc does. */
function absoluteName(name: string, scope: string, symbols: ReadonlyMap<string, string>): string {
  if (name.startsWith('.')) return name
  const parts = scope.split('.')
  for (let depth = parts.length; depth > 0; depth--) {
    const found = symbols.get(`${parts.slice(0, depth).join('.')}.${name}`)
    if (found !== undefined) return `.${found}`
  }
  return `.${name}`
}

/**
 * Loads the given original .proto files together, without caching. They are in `proto/` at the package root, next to
 * `src/` and `dist/`. Only nodes read them; the SDK never does.
 */
export function loadWith(paths: readonly string[], options: Options): PackageDefinition {
  return loadSync([...paths], { ...options, includeDirs: [findProtoDirectory()] })
}

function findProtoDirectory(): string {
  let at = dirname(fileURLToPath(import.meta.url))
  while (!existsSync(join(at, 'proto', 'sluice', 'v1', 'log.proto'))) {
    const parent = dirname(at)
    if (parent === at)
      throw new Error('The proto directory of the package is missing: reinstall the package.')
    at = parent
  }
  return join(at, 'proto')
}
