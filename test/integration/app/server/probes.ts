/**
 * One request for every gRPC operation, Kafka API and HTTP route that a broker serves. They are generated from the
 * product's tables and message definitions, so a new entry is covered automatically.
 */
import { once } from 'node:events'
import { api as jsonApi } from '../../../../src/app/web/api/api.ts'
import { catalog } from '../../../../src/features/tables/web/catalog.ts'
import { registry } from '../../../../src/features/schemas/web/registry/routes.ts'
import { present } from '../../../../src/base/assert.ts'
import { type ApiName, apis, apisOfBrokers } from '../../../../src/protocol/core/api/apis.ts'
import { errorCodes, isRetriable } from '../../../../src/protocol/core/api/error-code.ts'
import { type Kind } from '../../../../src/protocol/core/api/shape.ts'
import { catalogNamespace } from '../../../../src/features/tables/core/catalog.ts'
import { type EndpointName, endpoints } from '../../../../src/protocol/http/core/endpoints.ts'
import { type Schema } from '../../../../src/protocol/http/core/json-schema.ts'
import { kafkaApis } from '../../../../src/protocol/kafka/core/apis/table.ts'
import { errorNumbers } from '../../../../src/protocol/kafka/core/error-numbers.ts'
import { type Field, type Fields } from '../../../../src/protocol/kafka/core/schema.ts'
import { connect } from '../../../unit/protocol/grpc/fixture.ts'
import { TestKafkaClient } from '../../../unit/protocol/kafka/test-kafka-client.ts'
import { batchOf } from '../../log/broker/broker-fixture.ts'

/** The broker under test. Every string in a request is `name`, and every topic ID is `topicId`. */
export interface Target {
  readonly clientPort: number
  readonly httpAddress: string
  readonly name: string
  readonly topicId: string
}

export interface Reply {
  /** The response says that the client should retry, here or at another broker. */
  readonly isRetriable: boolean
  /** The names of the errors in the response. */
  readonly errors: readonly string[]
  /** The paths of the lists that have entries. */
  readonly lists: readonly string[]
}

export interface Probe {
  readonly title: string
  /** The operations that serve the request, where the tables state them. */
  readonly operations: readonly ApiName[]
  /** Resolves with undefined if `signal` aborts first. */
  readonly send: (target: Target, signal: AbortSignal) => Promise<Reply | undefined>
}

const grpcProbes = apisOfBrokers().map((api): Probe => ({
  title: `gRPC ${api}`,
  operations: [api],
  send: async (target, signal) => {
    const channel = connect(target.clientPort)
    const request = sampleOfKind(apis[api].request, target) as never
    const outcome = await channel
      .request(api, request, { timeoutMs: 60_000, signal })
      .catch(undefinedIfAborted(signal))
      .finally(async () => channel.close())
    if (outcome === undefined) return undefined
    const errors = valuesAt(outcome, /^code$/) as typeof errorCodes
    return { isRetriable: errors.some(isRetriable), errors, lists: listsIn(outcome) }
  },
}))

const kafkaProbes = kafkaApis.map(({ schema, versions = schema.versions, needs }): Probe => ({
  title: `Kafka ${schema.name}`,
  operations: needs,
  send: async (target, signal) => {
    await using client = await TestKafkaClient.connect(target.clientPort)
    const version = Number(versions.split('-').at(-1))
    client.send(schema, version, 1, sampleOfFields(schema.request, target))
    const closed = once(client.socket, 'close', { signal }).then(() => 'closed' as const)
    const response = await Promise.race([client.read(schema, version), closed]).catch(
      undefinedIfAborted(signal),
    )
    if (response === undefined) return undefined
    if (response === 'closed') return { isRetriable: true, errors: ['closed'], lists: [] }
    const errors = valuesAt(response, /errorCode$/i).flatMap((number) =>
      number === 0 ? [] : (errorCodes.find((code) => errorNumbers[code] === number) ?? []),
    )
    return { isRetriable: errors.some(isRetriable), errors, lists: listsIn(response) }
  },
}))

/** The routes of unsupported registry features, which have a constant response, are sampled without their subpaths. */
const routes = [...jsonApi.routes, ...registry.routes, ...catalog.routes].filter(
  ({ path }) => !path.includes('{part}'),
)

const httpProbes = routes.map(({ method, path }): Probe => ({
  title: `HTTP ${method} ${path}`,
  operations: [],
  send: async ({ httpAddress, name }, signal) => {
    const endpoint = `${method} ${path.replace('/api/v1', '')}` as EndpointName
    const input = path.startsWith('/api/')
      ? (sampleOfSchema(endpoints[endpoint].takes, name) as Record<string, string>)
      : { schema: '"string"', compatibility: 'FULL', mode: 'READWRITE' }
    const filled = path
      .replace('{namespace}', catalogNamespace)
      .replaceAll(/\{(\w+)\}/g, (_, parameter: string) =>
        /^(broker|version)$/.test(parameter) || path.includes('/ids/') ? '1' : name,
      )
    const isGet = method === 'GET' || method === 'HEAD'
    const query = isGet && path.startsWith('/api/') ? new URLSearchParams(input).toString() : ''
    const body = isGet ? {} : { body: JSON.stringify(input) }
    const headers = { 'content-type': 'application/json' }
    try {
      const url = `http://${httpAddress}${filled}?${query}`
      const response = await fetch(url, { method, headers, signal, ...body })
      const json: unknown = method === 'HEAD' ? null : await response.json()
      const errors = response.ok ? [] : [String(response.status)]
      return { isRetriable: [503, 504].includes(response.status), errors, lists: listsIn(json) }
    } catch (cause) {
      if (signal.aborted) return undefined
      throw cause
    }
  },
}))

export const probes: readonly Probe[] = [...grpcProbes, ...kafkaProbes, ...httpProbes]

function undefinedIfAborted(signal: AbortSignal): (cause: unknown) => undefined {
  return (cause) => {
    if (!signal.aborted) throw cause
  }
}

function valuesAt(value: unknown, key: RegExp): readonly unknown[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  return Object.entries(value).flatMap(([name, inner]: [string, unknown]) =>
    key.test(name) ? [inner] : valuesAt(inner, key),
  )
}

function listsIn(value: unknown, path = ''): readonly string[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  if (!Array.isArray(value))
    return Object.entries(value).flatMap(([name, inner]) => listsIn(inner, `${path}.${name}`))
  if (value.length === 0) return []
  return [...new Set([path, ...value.flatMap((inner) => listsIn(inner, path))])]
}

/** Builds a value with the required fields, one entry in each list, and the least number that is allowed. */
function sampleOfKind(kind: Kind, target: Target): unknown {
  if (kind.is === 'text') return target.name
  if (kind.is === 'id') return target.topicId
  if (kind.is === 'number') return Math.max(0, kind.min)
  if (kind.is === 'word') return kind.words[0]
  if (kind.is === 'exactly') return kind.value
  if (kind.is === 'list') return [sampleOfKind(kind.of, target)]
  if (kind.is === 'either') {
    const chosen = kind.kinds.find(({ is }) => is === 'list') ?? kind.kinds[0]
    return sampleOfKind(present(chosen, 'a kind'), target)
  }
  if (kind.is === 'shape')
    return Object.fromEntries(
      Object.entries(kind.fields)
        .filter(([, field]) => !('isOptional' in field))
        .map(([name, field]) => [name, name === 'acks' ? 1 : sampleOfKind(field, target)]),
    )
  const bytes = batchOf(['value'], Date.now())
  const leaves = { dictionary: {}, flag: false, real: 1, bytes, 'own-bytes': bytes }
  return { ...leaves, records: [bytes] }[kind.is as string]
}

function sampleOfFields(fields: Fields, target: Target): object {
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => [
      name,
      name === 'acks' ? 1 : sampleOfField(field, target),
    ]),
  )
}

function sampleOfField(field: Field, target: Target): unknown {
  if ('each' in field) return [sampleOfFields(field.each, target)]
  if ('fields' in field) return sampleOfFields(field.fields, target)
  const [type, , options] = field
  if (options !== undefined && 'default' in options) return options.default
  const bytes = batchOf(['value'], Date.now())
  const scalars = { bool: false, string: target.name, uuid: target.topicId, bytes, records: bytes }
  const scalar = new Map(Object.entries(scalars)).get(type.replace('[]', '')) ?? 0
  return type.startsWith('[]') ? [scalar] : scalar
}

function sampleOfSchema(schema: Schema, name: string): unknown {
  const { type, anyOf, items, properties = {}, required = [], minimum = 1 } = schema
  if (anyOf?.[0] !== undefined) return sampleOfSchema(anyOf[0], name)
  if (items !== undefined) return [sampleOfSchema(items, name)]
  if (type === 'object')
    return Object.fromEntries(
      required.map((key) => [key, sampleOfSchema(present(properties[key], key), name)]),
    )
  if (type === 'integer' || type === 'number') return minimum
  return type === 'boolean' ? false : (schema.enum?.[0] ?? name)
}
