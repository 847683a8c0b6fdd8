/**
 * Loads protobuf definitions with proto-loader, on first use. They are embedded in `protos.ts`, so that a program
 * bundled into a single file still works.
 */
import { fromJSON, type Options, type PackageDefinition } from '@grpc/proto-loader'
import { present } from '../../base/assert.ts'
import { apiNames, operationOf } from '../core/api/apis.ts'
import { type ServiceName } from '../core/api/operation.ts'
import { protos } from './protos.ts'

/** The types in `messages.ts` are generated for these loader options. */
const loadOptions: Options = { longs: Number, enums: String, defaults: true, oneofs: true }

/** The name of a Sluice .proto file that defines a service: the service name in lower case. */
export type ServiceFile = Lowercase<ServiceName>

/** All Sluice .proto files that define a service. */
export const serviceFiles: readonly ServiceFile[] = [
  ...new Set(apiNames.map((api) => fileOf(operationOf(api).service))),
]

export function fileOf(service: ServiceName): ServiceFile {
  return service.toLowerCase() as ServiceFile
}

/** Serializer and deserializer of one message type. */
export interface MessageCodec<In, Out> {
  readonly serialize: (message: In) => Buffer
  readonly deserialize: (bytes: Buffer) => Out
}

/** Loads every type of a protobufjs JSON descriptor. */
export function loadDefinitions(descriptor: object): PackageDefinition {
  return fromJSON(descriptor, loadOptions)
}

const loaded = new Map<string, PackageDefinition>()

/** Returns the definitions of a file under `proto/`. Each file is parsed once. */
export function definitionsOf(path: string): PackageDefinition {
  return loaded.getOrInsertComputed(path, () =>
    loadDefinitions(JSON.parse(present(protos[path], path)) as object),
  )
}

/** The path of a service's file under `proto/`. */
export function pathOf(file: ServiceFile): string {
  return `sluice/v1/${file}.proto`
}

/** Returns the codec of a message, given its file and fully qualified name. */
export function codecOf<In extends object, Out>(
  path: string,
  fullName: string,
): MessageCodec<In, Out> {
  return codecIn<In, Out>(definitionsOf(path), fullName)
}

/** Looks up the codec of a message in definitions that are already loaded. */
export function codecIn<In extends object, Out>(
  definitions: PackageDefinition,
  fullName: string,
): MessageCodec<In, Out> {
  const definition = present(definitions[fullName], fullName)
  // The loader types every message as `object`. The generated types are more precise.
  return definition as unknown as MessageCodec<In, Out>
}
