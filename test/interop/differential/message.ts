/** Untyped Kafka messages, and the parts of their schemas that one version has. */
import { kafkaApis } from '../../../src/protocol/kafka/core/apis/table.ts'
import { type Api, type Fields, hasVersion } from '../../../src/protocol/kafka/core/schema.ts'

export type Message = Record<string, unknown>

/** A field of one version. `type` is a scalar's name, or the fields of a structure. */
export interface Member {
  readonly name: string
  readonly type: string | Fields
  readonly isList: boolean
  readonly isNullable: boolean
}

/** Every API that Sluice serves, by name, with the versions that it serves. */
export const servedApis: ReadonlyMap<string, { schema: Api; versions: readonly number[] }> =
  new Map(
    kafkaApis.map(({ schema, versions = schema.versions }) => [
      schema.name,
      { schema, versions: range(30).filter((version) => hasVersion(versions, version)) },
    ]),
  )

/** The APIs that change no state that a sequence reads. */
export const readOnlyApis =
  /Describe|^List|^(Metadata|ApiVersions|FindCoordinator|Fetch|OffsetFetch|OffsetForLeaderEpoch|Heartbeat|Sasl\w+|\w+RaftVoter|UpdateFeatures|UnregisterBroker)$/

export function servedApi(name: string): { schema: Api; versions: readonly number[] } {
  const api = servedApis.get(name)
  if (api === undefined) throw new Error(`Sluice does not serve ${name}.`)
  return api
}

const cachedMembers = new WeakMap<Fields, (readonly Member[])[]>()

export function membersOf(fields: Fields, version: number): readonly Member[] {
  const byVersion = cachedMembers.get(fields) ?? []
  cachedMembers.set(fields, byVersion)
  byVersion[version] ??= Object.entries(fields).flatMap(([name, field]) => {
    const { versions, nullable } = 'versions' in field ? field : { versions: field[1], ...field[2] }
    if (!hasVersion(versions, version)) return []
    const isNullable = nullable !== undefined && hasVersion(nullable, version)
    if ('each' in field) return { name, type: field.each, isList: true, isNullable }
    if ('fields' in field) return { name, type: field.fields, isList: false, isNullable }
    return { name, type: field[0].replace('[]', ''), isList: field[0].startsWith('[]'), isNullable }
  })
  return byVersion[version]
}

/** Returns every value at a dotted path. Lists on the way are flattened. */
export function valuesAt<T = Message>(message: unknown, path: string): T[] {
  let values = [message]
  for (const name of path.split('.'))
    values = values.flatMap((value) => (value as Message | null | undefined)?.[name] ?? [])
  return values as T[]
}

/** Returns the first number at a dotted path, or -1. */
export function numberAt(message: unknown, path: string): number {
  return valuesAt<number>(message, path).at(0) ?? -1
}

/** Returns the error codes of a response at every depth, including zeros. */
export function errorCodesOf(value: unknown): number[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  return Object.entries(value).flatMap(([name, part]) =>
    isErrorCode(name) ? [part as number] : errorCodesOf(part),
  )
}

export function isErrorCode(fieldName: string): boolean {
  return /^(e|partitionE|acknowledgeE)rrorCode$/.test(fieldName)
}

export function isSuccess(response: Message): boolean {
  return response['outcome'] === undefined && errorCodesOf(response).every((code) => code === 0)
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index)
}

export function groupBy<T, K>(items: readonly T[], keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>()
  for (const item of items) {
    const group = groups.get(keyOf(item)) ?? []
    group.push(item)
    groups.set(keyOf(item), group)
  }
  return groups
}
