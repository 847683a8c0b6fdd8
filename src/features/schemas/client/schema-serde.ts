/**
 * Serdes that use a registered schema. Such a serde is only a description: schema IDs are specific to a cluster, so
 * each producer or consumer uses a copy bound to its client (`client/schema-binding.ts`). A
 * topology's operators keep the original serde, so a Streams application binds that serde itself for as long as it
 * runs. An unbound serde throws, except in the test driver.
 */
import { markJson } from '../../../base/json-key.ts'
import { isOfflineAllowed, withFormat, type Serde } from '../../../base/serde.ts'
import {
  schemaHeaderBytes,
  schemaIdAt,
  subjectOf,
} from '../../../protocol/core/record/schema-id.ts'
import { type SchemaCodec } from '../core/schema-codec.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type SchemaCache, schemaCacheOf } from './schema-cache.ts'
import {
  noId,
  type SchemaBinding,
  type SchemaLookup,
  withBinding,
} from '../../../client/schema-binding.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { requestAnyBroker } from '../../../client/cluster/request-any-broker.ts'

/** Schema registry options of a serde. */
export interface RegistryOptions {
  /** Registers the schema automatically. If false, a send fails unless it is already registered. Default true. */
  readonly register?: boolean
  /** The subject name. Default: `TOPIC-key` or `TOPIC-value`. */
  readonly subject?: string | ((topic: string) => string)
}

export function schemaSerde<T>(codec: SchemaCodec<T>, options: RegistryOptions): Serde<T> {
  const binding = new RegistryBinding(codec, options)
  return withFormat(`${codec.type} of the registry`, withBinding(binding, binding.serde))
}

/** The Streams applications, all of one cluster, that hold a serde. */
interface Holders<T> {
  readonly clusterId: string | undefined
  readonly known: SchemaCache[]
  readonly bound: Serde<T>
  /** Undefined while none of them writes with the serde. */
  id: number | undefined
}

export class RegistryBinding<T> implements SchemaBinding {
  readonly codec: SchemaCodec<T>
  readonly registers: boolean
  readonly serde: Serde<T>
  readonly #subject: RegistryOptions['subject']
  #holders: Holders<T> | undefined
  #testSerde: Serde<T> | undefined

  constructor(codec: SchemaCodec<T>, { register = true, subject }: RegistryOptions) {
    this.codec = codec
    this.registers = register
    this.#subject = subject
    this.serde = this.#marked({
      serialize: (value) => this.#effective('SERIALIZATION_FAILED').serialize(value),
      deserialize: (bytes) => this.#effective('DESERIALIZATION_FAILED').deserialize(bytes),
    })
  }

  #marked(serde: Serde<T>): Serde<T> {
    return this.codec.type === 'JSON' ? markJson(serde, schemaHeaderBytes) : serde
  }

  subjectFor(topic: string, side: 'key' | 'value'): string {
    const subject = this.#subject ?? subjectOf(topic, side)
    return typeof subject === 'string' ? subject : subject(topic)
  }

  async idIn(cluster: ClusterView, lookup: SchemaLookup): Promise<number> {
    return schemaCacheOf(cluster).idOf(this.codec, lookup)
  }

  async dryRunIdIn(cluster: ClusterView, lookup: SchemaLookup): Promise<number | undefined> {
    const { subject, registers, deadline } = lookup
    try {
      return await this.idIn(cluster, { ...lookup, registers: false })
    } catch (cause) {
      const isNew =
        cause instanceof SluiceError &&
        ['SUBJECT_NOT_FOUND', 'SCHEMA_NOT_FOUND'].includes(cause.code)
      if (!isNew || !registers) throw cause
    }
    const { type, file } = this.codec
    // The registry can check a schema with imports only once those are registered.
    if (file.imports.length > 0) return undefined
    const request = { subject, schema: { type, text: file.text, references: [] } }
    const { problems } = await requestAnyBroker(cluster, 'check-schema', request, { deadline })
    if (problems.length === 0) return undefined
    const message = [`The schema is incompatible with ${subject}.`, ...problems].join('\n')
    throw new SluiceError('INCOMPATIBLE_SCHEMA', message)
  }

  schemasOf(cluster: ClusterView): SchemaCache {
    return schemaCacheOf(cluster)
  }

  boundTo(cluster: ClusterView, idOf: () => number, isValue = false): Serde<unknown> {
    // It only replaces `serde`, which has the same type.
    return this.bound(idOf, [schemaCacheOf(cluster)], isValue) as Serde<unknown>
  }

  /**
   * Returns a serde that writes the current result of `idOf` as its schema ID, and reads with the schemas in `known`.
   */
  bound(idOf: () => number, known: readonly SchemaCache[], isValue = false): Serde<T> {
    const { codec } = this
    const readers = new Map<number, (bytes: Uint8Array) => T>()
    return this.#marked({
      serialize: (value) => codec.write(value, idOf(), isValue),
      deserialize: (bytes) => {
        if (bytes === undefined)
          throw unreadable('the key or value is null: read it with serde.nullable(…)')
        const id = schemaIdAt(bytes)
        if (id === undefined)
          throw unreadable(
            'the record does not begin with a schema ID: it was written without the registry, or with the ID in a record header, which is not supported',
          )
        const reader = readers.get(id)
        if (reader !== undefined) return reader(bytes)
        const created = this.#readerFor(id, known)
        readers.set(id, created)
        return created(bytes)
      },
    })
  }

  hold(cluster: ClusterView, id: number | undefined): () => void {
    const { clusterId } = cluster.cache
    const known = schemaCacheOf(cluster)
    const holders = this.#holders ?? this.#newHolders(clusterId)
    if (holders.clusterId !== clusterId) {
      const message =
        'this serde is already in use with another cluster, and schema IDs are specific to a cluster: create one serde per cluster'
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    this.#holders = holders
    holders.id ??= id
    holders.known.push(known)
    return () => {
      holders.known.splice(holders.known.indexOf(known), 1)
      if (holders.known.length === 0) this.#holders = undefined
    }
  }

  #newHolders(clusterId: string | undefined): Holders<T> {
    const known: SchemaCache[] = []
    const idOf = (): number => {
      if (holders.id === undefined) throw unbound('SERIALIZATION_FAILED')
      return holders.id
    }
    const holders: Holders<T> = { clusterId, known, id: undefined, bound: this.bound(idOf, known) }
    return holders
  }

  #effective(code: 'SERIALIZATION_FAILED' | 'DESERIALIZATION_FAILED'): Serde<T> {
    if (this.#holders !== undefined) return this.#holders.bound
    if (!isOfflineAllowed(this.serde)) throw unbound(code)
    this.#testSerde ??= this.bound(() => noId, [])
    return this.#testSerde
  }

  #readerFor(id: number, known: readonly SchemaCache[]): (bytes: Uint8Array) => T {
    const { codec } = this
    if (id === noId && known.length === 0) return codec.readerFor(undefined)
    const lookups = known.map((one) => one.get(id))
    const writer = lookups.find((one) => typeof one === 'object')
    if (writer === undefined)
      throw unreadable(
        lookups.find((one) => typeof one === 'string') ?? `the schema ${id} is unknown`,
      )
    if (writer.schema.type !== codec.type)
      throw unreadable(
        `the record is ${writer.schema.type} (schema ${id}), and this serde reads ${codec.type}`,
      )
    try {
      return codec.readerFor(writer)
    } catch (cause) {
      const why = `records of the schema ${id} cannot be read with this one: ${cause instanceof Error ? cause.message : String(cause)}`
      return () => {
        throw unreadable(why)
      }
    }
  }
}

function unreadable(message: string): SluiceError {
  return new SluiceError('DESERIALIZATION_FAILED', message)
}

function unbound(code: 'SERIALIZATION_FAILED' | 'DESERIALIZATION_FAILED'): SluiceError {
  const where =
    'as the key or value of a topic that is given to a producer or consumer, or that a topology names'
  return new SluiceError(
    code,
    `a serde with a schema gets its schema IDs from a cluster: use it ${where}`,
  )
}
