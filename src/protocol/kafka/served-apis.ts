/**
 * The Kafka APIs and versions that a listener serves. ApiVersions advertises them, and all other requests are rejected.
 */
import { int16At } from '../../base/big-endian.ts'
import { type ApiName } from '../core/api/apis.ts'
import { type TopicNames } from '../core/api/topic-names.ts'
import { errorNumbers } from './core/error-numbers.ts'
import { isFlexible } from './core/codecs.ts'
import type { RequestHeader } from './core/header.ts'
import { type Fields } from './core/schema.ts'
import { apiVersionsApi } from './core/schemas/cluster.ts'
import { type KafkaApi, type ServedVersions } from './core/apis/plan.ts'
import { kafkaApis } from './core/apis/table.ts'

/** An API at the version of one request. */
export interface ServedApi extends Pick<KafkaApi, 'schema' | 'needs' | 'plan'> {
  readonly version: number
  /** Flexible responses have tagged fields in their header. */
  readonly hasTagsInHeader: boolean
}

interface VersionRow extends KafkaApi {
  readonly min: number
  readonly max: number
  /** Indexed by version. */
  readonly atVersion: readonly ServedApi[]
  readonly flexibleFrom: number
  readonly hasBytes: boolean
}

const rowsByKey = new Map<number, VersionRow>(kafkaApis.map((api) => [api.schema.key, rowOf(api)]))

function rowOf(api: KafkaApi): VersionRow {
  const { schema, needs, plan } = api
  const { min, max } = rangeOf(api.versions ?? schema.versions)
  const atVersion = Array.from({ length: max + 1 }, (_, version) => {
    const hasTagsInHeader = schema.key !== apiVersionsApi.key && isFlexible(schema, version)
    return { schema, needs, plan, version, hasTagsInHeader }
  })
  const flexibleFrom = schema.flexible === 'none' ? Infinity : Number.parseInt(schema.flexible)
  return { ...api, min, max, atVersion, flexibleFrom, hasBytes: hasBytes(schema.request) }
}

function hasBytes(fields: Fields): boolean {
  return Object.values(fields).some((field) => {
    if ('each' in field) return hasBytes(field.each)
    if ('fields' in field) return hasBytes(field.fields)
    return field[0].endsWith('bytes') || field[0].endsWith('records')
  })
}

/** Returns true if the request header has tagged fields. The result is irrelevant for an API that is not served. */
export function isFlexibleRequest(apiKey: number, version: number): boolean {
  return version >= (rowsByKey.get(apiKey)?.flexibleFrom ?? Infinity)
}

export class ServedApis {
  readonly topics: TopicNames
  readonly versions: readonly ServedVersions[]
  readonly #rows: ReadonlyMap<number, VersionRow>

  constructor(operations: readonly ApiName[], topics: TopicNames, table = kafkaApis) {
    this.topics = topics
    const isServed = ({ needs }: KafkaApi): boolean =>
      needs.every((api) => operations.includes(api))
    this.#rows = new Map(table.filter(isServed).map((api) => [api.schema.key, rowOf(api)]))
    this.versions = [...this.#rows].map(([apiKey, { min, max, advertisedMinVersion }]) => ({
      apiKey,
      minVersion: advertisedMinVersion ?? min,
      maxVersion: max,
    }))
  }

  /** Whether the decoded request may have views of its frame. */
  keepsFrame(frame: Uint8Array): boolean {
    return this.#rows.get(int16At(frame, 0))?.hasBytes !== false
  }

  /**
   * Returns the API of a request, or the reason why it is not served. An ApiVersions request with an unsupported
   * version gets a version 0 response (KIP-511).
   */
  find({ apiKey, version }: RequestHeader): ServedApi | string {
    const row = this.#rows.get(apiKey)
    if (row === undefined) return `it requested API ${apiKey}, which this listener does not support`
    const { schema, min, max } = row
    const api = version >= min ? row.atVersion[version] : undefined
    if (api !== undefined) return api
    if (schema.key === apiVersionsApi.key) return unsupportedVersionApi(min, max)
    return `it requested ${schema.name} version ${version}, but only versions ${min} to ${max} are supported`
  }
}

function unsupportedVersionApi(minVersion: number, maxVersion: number): ServedApi {
  const apiKeys = [{ apiKey: apiVersionsApi.key, minVersion, maxVersion }]
  return {
    schema: apiVersionsApi,
    needs: [],
    version: 0,
    hasTagsInHeader: false,
    plan: () => ({ response: { errorCode: errorNumbers.UNSUPPORTED_VERSION, apiKeys } }),
  }
}

function rangeOf(versions: string): { readonly min: number; readonly max: number } {
  const [min = '', max = min] = versions.split('-')
  return { min: Number(min), max: Number(max) }
}
