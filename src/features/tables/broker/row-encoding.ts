/** Encodes what a writer has read into data files, and looks up the schemas that the encoder needs for it. */
import { type Rejection } from '../../../protocol/core/api/error-code.ts'
import {
  declaredIds,
  type EncodeRequest,
  type EncodeResult,
  type Side,
} from '../core/rows/requests.ts'
import { type TablePolicy } from '../core/table/table-policy.ts'
import { subjectOf } from '../../../protocol/core/record/schema-id.ts'
import { type TableEncoder } from '../ports.ts'
import { type TableDeps, TableFault } from './table-deps.ts'
import { type TypedSource } from '../../schemas/core/index.ts'

export type Encoded = Extract<EncodeResult, { readonly type: 'encoded' }>

const sides = ['key', 'value'] as const
const registryTimeoutMs = 10_000
/** Every request to the encoder carries the cached schemas. */
const cachedSchemaCount = 100

export function encoderOf({ ports }: Pick<TableDeps, 'ports'>): TableEncoder {
  if (ports.tableEncoder !== undefined) return ports.tableEncoder
  throw new TableFault('This kind of node cannot write Iceberg tables', { isPermanent: true })
}

/** Any ID is decoded, whatever its subject: a caller that may describe one topic may also read every schema by its ID. */
export class RowEncoding {
  readonly #deps: TableDeps
  readonly #topic: string
  readonly #signal: AbortSignal
  /** An unknown ID is not cached, because it may be registered later. */
  readonly #known = new Map<number, TypedSource>()

  constructor(deps: TableDeps, topic: string, signal: AbortSignal) {
    this.#deps = deps
    this.#topic = topic
    this.#signal = signal
  }

  /** Rejects with `TableFault` while the registry is unavailable, which never makes a record invalid. */
  async encode(
    policy: TablePolicy,
    input: Pick<EncodeRequest, 'schema' | 'runs'>,
  ): Promise<Encoded> {
    const { mode, hasKeyFields, partitioning, invalidRecords, declared } = policy
    const request = {
      ...input,
      mode,
      hasKeyFields,
      partitioning,
      invalidRecords,
    }
    if (this.#known.size > cachedSchemaCount) this.#known.clear()
    const sources = new Map<number, TypedSource | null>(this.#known)
    for (const side of sides)
      if (declared[side] !== '')
        sources.set(declaredIds[side], { type: 'JSON', text: declared[side], imports: [] })
    for (;;) {
      const result = await encoderOf(this.#deps).encode({ ...request, sources })
      if (result.type === 'encoded') return result
      for (const id of result.schemaIds) {
        const side = sides.find((one) => declaredIds[one] === id)
        sources.set(
          id,
          await (side === undefined ? this.#sourceOf(id, 'value') : this.#latestJsonSchema(side)),
        )
      }
    }
  }

  async #latestJsonSchema(side: Side): Promise<TypedSource | null> {
    const request = { subject: subjectOf(this.#topic, side), isLatestOnly: true } as const
    const listed = await this.#deps.callRegistry('list-schemas', request, this.#limits())
    if (listed.ok) {
      const [latest] = listed.value.versions
      return latest?.schema.type === 'JSON' ? this.#sourceOf(latest.id, side) : null
    }
    if (listed.code === 'SUBJECT_NOT_FOUND' || listed.code === 'SCHEMA_REGISTRY_OFF') return null
    throw this.#faultOf(listed)
  }

  async #sourceOf(id: number, side: Side): Promise<TypedSource | null> {
    const request = { id, subject: subjectOf(this.#topic, side), asDescriptors: false }
    const found = await this.#deps.callRegistry('get-schema', request, this.#limits())
    if (!found.ok && found.code === 'SCHEMA_NOT_FOUND') return null
    if (!found.ok) throw this.#faultOf(found)
    const { schema, imports } = found.value
    const source = { type: schema.type, text: schema.text, imports }
    this.#known.set(id, source)
    return source
  }

  #limits(): { readonly deadlineAtMs: number; readonly signal: AbortSignal } {
    return {
      deadlineAtMs: this.#deps.ports.clock.nowMs() + registryTimeoutMs,
      signal: this.#signal,
    }
  }

  #faultOf({ message }: Rejection): TableFault {
    return new TableFault(`The schemas of ${this.#topic} cannot be read. ${message}`)
  }
}
