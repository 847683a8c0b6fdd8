/**
 * Serdes that use a registered schema. Such a serde is only a description: schema IDs are specific to a cluster, so
 * each producer or consumer uses a copy bound to its client (`producer-schemas.ts`, `consumer-schemas.ts`). A
 * topology's operators keep the original serde, so a Streams application binds that serde itself for as long as it
 * runs. An unbound serde throws, except in the test driver.
 */
import { markJson } from '../../../base/json-key.ts'
import {
  isOfflineAllowed,
  innermostSerde,
  withFormat,
  withInnermostSerde,
  type Serde,
} from '../../../base/serde.ts'
import { subjectOf } from '../core/wire-format.ts'
import { schemaHeaderBytes, schemaIdAt } from '../../../protocol/core/record/schema-id.ts'
import { type SchemaCodec } from '../ports/schema-codec.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type SchemaCache } from './schema-cache.ts'

/** Schema registry options of a serde. */
export interface RegistryOptions {
  /** Registers the schema automatically. If false, a send fails unless it is already registered. Default true. */
  readonly register?: boolean
  /** The subject name. Default: `TOPIC-key` or `TOPIC-value`. */
  readonly subject?: string | ((topic: string) => string)
}

/**
 * The placeholder schema ID in records of the test driver, and in records that are waiting for their ID. It never
 * reaches a cluster.
 */
export const noId = 0

const bindings = new WeakMap<object, SchemaBinding<unknown>>()
/** Keeps programs without schemas fast: they only check this flag, once per send and per batch. */
let isAnyCreated = false

export function schemaSerde<T>(codec: SchemaCodec<T>, options: RegistryOptions): Serde<T> {
  const binding = new SchemaBinding(codec, options)
  bindings.set(binding.serde, binding as SchemaBinding<unknown>)
  isAnyCreated = true
  return withFormat(`${codec.type} of the registry`, binding.serde)
}

/** Returns the schema binding inside a serde, if it has one. */
export function bindingOf(serde: object): SchemaBinding<unknown> | undefined {
  return bindings.get(innermostSerde(serde))
}

export function hasAnySchemaSerde(): boolean {
  return isAnyCreated
}

export function hasSchemas({
  key,
  value,
}: {
  readonly key: object
  readonly value: object
}): boolean {
  return isAnyCreated && (bindingOf(key) ?? bindingOf(value)) !== undefined
}

/** Returns a copy of the serde in which the inner schema serde is replaced by the result of `bind`. */
export function boundSerde<T>(
  serde: Serde<T>,
  bind: (binding: SchemaBinding<unknown>) => Serde<unknown>,
): Serde<T> {
  const binding = bindingOf(serde)
  if (binding === undefined) return serde
  const bound = bind(binding)
  bindings.set(bound, binding)
  return withInnermostSerde(serde, bound)
}

/** The Streams applications, all of one cluster, that hold a serde. */
interface Holders<T> {
  readonly clusterId: string | undefined
  readonly known: SchemaCache[]
  readonly bound: Serde<T>
  /** Undefined while none of them writes with the serde. */
  id: number | undefined
}

export class SchemaBinding<T> {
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

  /** Binds the serde itself to an application's cluster, until the returned function is called. */
  hold(by: {
    readonly clusterId: string | undefined
    readonly known: SchemaCache
    readonly id: number | undefined
  }): () => void {
    const holders = this.#holders ?? this.#newHolders(by.clusterId)
    if (holders.clusterId !== by.clusterId) {
      const message =
        'this serde is already in use with another cluster, and schema IDs are specific to a cluster: create one serde per cluster'
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    this.#holders = holders
    holders.id ??= by.id
    holders.known.push(by.known)
    return () => {
      holders.known.splice(holders.known.indexOf(by.known), 1)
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
