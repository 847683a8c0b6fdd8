/**
 * Builds requests in which one chosen list is very long, for every list of every API. They are derived from the gRPC
 * request shapes and the Kafka wire schemas.
 */
import { connect } from 'node:http2'
import { concatBytes } from '../../src/base/bytes.ts'
import { type Kind } from '../../src/protocol/core/api/shape.ts'
import { writeRequest } from '../../src/protocol/kafka/core/client-codec.ts'
import { kafkaApis } from '../../src/protocol/kafka/core/apis/table.ts'
import {
  type Api,
  type Field,
  type Fields,
  hasVersion,
} from '../../src/protocol/kafka/core/schema.ts'

/** One list field in one version of a Kafka request. */
export interface KafkaList {
  readonly api: Api
  readonly version: number
  readonly path: readonly string[]
}

/** Returns every list of every supported API, in the first and the last version that has it. */
export function kafkaLists(): readonly KafkaList[] {
  return kafkaApis.flatMap(({ schema: api, versions = api.versions }) => {
    const served = Array.from({ length: 30 }, (_, version) => version).filter((version) =>
      hasVersion(versions, version),
    )
    const byPath = new Map<string, KafkaList[]>()
    for (const version of served)
      for (const path of listPaths(api.request, version)) {
        const [first] = byPath.get(path.join()) ?? []
        byPath.set(path.join(), [...(first === undefined ? [] : [first]), { api, version, path }])
      }
    return [...byPath.values()].flat()
  })
}

function listPaths(fields: Fields, version: number): readonly (readonly string[])[] {
  return Object.entries(fields).flatMap(([name, field]) => {
    if (!hasVersion('versions' in field ? field.versions : field[1], version)) return []
    if (!('versions' in field)) return field[0].startsWith('[]') ? [[name]] : []
    const inner = listPaths('each' in field ? field.each : field.fields, version)
    return [...('each' in field ? [[name]] : []), ...inner.map((path) => [name, ...path])]
  })
}

/** Builds a list, given a function that builds the element at an index. */
export type MakeList = (element: (index: number) => unknown) => unknown

/**
 * Builds a request with the list from `makeList`, and one element in each enclosing list. Strings refer to the topic
 * `t`.
 */
export function kafkaRequest({ api, path }: KafkaList, makeList: MakeList): object {
  return structOf(api.request, path, makeList, 0)
}

function structOf(
  fields: Fields,
  path: readonly string[],
  makeList: MakeList,
  index: number,
): object {
  const struct: Record<string, unknown> = {}
  for (const name in fields) {
    const field = fields[name]
    if (field === undefined) continue
    if (name === path[0]) struct[name] = onPath(field, path.slice(1), makeList)
    else if (!('versions' in field) && field[0] === 'string') struct[name] = nameAt(index)
    else if (!('versions' in field) && /^partition(Index)?$|^index$/.test(name))
      struct[name] = index
  }
  return struct
}

function onPath(field: Field, rest: readonly string[], makeList: MakeList): unknown {
  if ('fields' in field) return structOf(field.fields, rest, makeList, 0)
  if ('each' in field)
    return rest.length > 0
      ? [structOf(field.each, rest, makeList, 0)]
      : makeList((index) => structOf(field.each, [], makeList, index))
  if (field[0] === '[]uuid') return makeList(() => 'A'.repeat(22))
  return makeList(field[0] === '[]string' ? nameAt : (index) => index)
}

function nameAt(index: number): string {
  return index === 0 ? 't' : `t${index}`
}

/** Encodes a Kafka request, without the length prefix. */
export function kafkaFrame({ api, version }: Omit<KafkaList, 'path'>, request: object): Uint8Array {
  const call = { api, version, correlationId: 1, clientId: 'limits' }
  return concatBytes(writeRequest(call, request as never))
}

/** Returns the path of each part of a shape that `isSelected` accepts. In a path, `[]` stands for a list element. */
export function shapePaths(
  kind: Kind,
  isSelected: (kind: Kind) => boolean,
): readonly (readonly string[])[] {
  const below = (name: string, part: Kind) =>
    shapePaths(part, isSelected).map((path) => [name, ...path])
  const own = isSelected(kind) ? [[]] : []
  if (kind.is === 'list') return [...own, ...below('[]', kind.of)]
  if (kind.is === 'either') return kind.kinds.flatMap((one) => shapePaths(one, isSelected))
  if (kind.is !== 'shape') return own
  return Object.entries(kind.fields).flatMap(([name, part]) => below(name, part))
}

/**
 * Builds the smallest value of a shape that has the result of `leaf` at `path`. `index` varies its strings and
 * partitions.
 */
export function shapeValue(
  kind: Kind,
  at: { readonly path: readonly string[]; readonly leaf: (kind: Kind) => unknown } | undefined,
  index = 0,
): unknown {
  if (kind.is === 'either') {
    const one = at && kind.kinds.find(({ is }) => is === 'list' || is === 'shape')
    return shapeValue(one ?? kind.kinds[0] ?? kind, at, index)
  }
  if (at?.path.length === 0) return at.leaf(kind)
  const inner = at && { ...at, path: at.path.slice(1) }
  if (kind.is === 'list') return inner === undefined ? [] : [shapeValue(kind.of, inner)]
  if (kind.is !== 'shape') return scalarValue(kind, index)
  const value: Record<string, unknown> = {}
  for (const [name, part] of Object.entries(kind.fields)) {
    if (name === at?.path[0]) value[name] = shapeValue(part, inner, index)
    else if (!('isOptional' in part)) value[name] = shapeValue(part, undefined, index)
  }
  return value
}

function scalarValue(kind: Kind, index: number): unknown {
  if (kind.is === 'number') return kind.what === 'a partition' ? index : Math.max(0, kind.min)
  if (kind.is === 'word') return kind.words[0]
  if (kind.is === 'exactly') return kind.value
  const values: Partial<Record<Kind['is'], unknown>> = {
    text: nameAt(index),
    id: 'B'.repeat(21) + 'A',
    flag: false,
    mark: true,
    real: 0,
    dictionary: {},
    records: [],
  }
  return values[kind.is] ?? new Uint8Array(0)
}

/** Encodes a length-delimited protobuf field. */
export function protobufField(id: number, content: Uint8Array): Buffer {
  return Buffer.concat([varint(id * 8 + 2), varint(content.length), content])
}

export function varint(value: number): Buffer {
  return value < 128
    ? Buffer.of(value)
    : Buffer.concat([Buffer.of(128 + (value % 128)), varint(Math.floor(value / 128))])
}

/** Makes a gRPC call on a new connection, and returns the bytes of its responses and its status as one string. */
export async function grpcCall(
  port: number,
  path: string,
  messages: readonly Uint8Array[],
  encoding?: 'gzip',
): Promise<string> {
  const session = connect(`http://127.0.0.1:${port}`).on('error', () => undefined)
  const headers = {
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
  }
  const call = session.request({
    ...headers,
    ...(encoding !== undefined && { 'grpc-encoding': encoding }),
  })
  let response = ''
  const onStatus = (fields: Record<string, unknown>): void => {
    if ('grpc-status' in fields) response += ` status ${String(fields['grpc-status'])}`
  }
  call
    .on('error', () => undefined)
    .on('response', onStatus)
    .on('trailers', onStatus)
  call.on('data', (chunk: Buffer) => (response += chunk.toString('latin1')))
  for (const message of messages) {
    const prefix = Buffer.of(encoding === undefined ? 0 : 1, 0, 0, 0, 0)
    prefix.writeUInt32BE(message.length, 1)
    call.write(Buffer.concat([prefix, message]))
  }
  call.end()
  await new Promise((resolve) => call.once('close', resolve))
  session.destroy()
  return response
}
