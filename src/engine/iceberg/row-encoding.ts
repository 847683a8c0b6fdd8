/** Encodes what a writer has read into data files, and looks up the schemas that the encoder needs for it. */
import { type Rejection } from '../../core/api/error-code.ts'
import { type EncodeRequest, type EncodeResult } from '../../core/iceberg/rows/requests.ts'
import { type TypedSource } from '../../core/schema/check-request.ts'
import { type TableEncoder } from '../ports/table-encoder.ts'
import { type TableDeps, TableFault } from './table-deps.ts'

export type Encoded = Extract<EncodeResult, { readonly type: 'encoded' }>

const registryTimeoutMs = 10_000
/** Every request to the encoder carries the cached schemas. */
const cachedSchemaCount = 100

export function encoderOf({ ports }: Pick<TableDeps, 'ports'>): TableEncoder {
  if (ports.tableEncoder !== undefined) return ports.tableEncoder
  throw new TableFault('This kind of node cannot write Iceberg tables', { isPermanent: true })
}

export class RowEncoding {
  readonly #deps: TableDeps
  readonly #subject: string
  readonly #signal: AbortSignal
  /** An ID that is not in the subject is not cached, because it may be registered later. */
  readonly #known = new Map<number, TypedSource>()

  constructor(deps: TableDeps, topic: string, signal: AbortSignal) {
    this.#deps = deps
    this.#subject = `${topic}-value`
    this.#signal = signal
  }

  /** Rejects with `TableFault` while the registry is unavailable, which never makes a record invalid. */
  async encode(request: Omit<EncodeRequest, 'sources'>): Promise<Encoded> {
    if (this.#known.size > cachedSchemaCount) this.#known.clear()
    const sources = new Map<number, TypedSource | null>(this.#known)
    for (;;) {
      const result = await encoderOf(this.#deps).encode({ ...request, sources })
      if (result.type === 'encoded') return result
      const registered = await this.#registeredIds()
      for (const id of result.schemaIds)
        sources.set(id, registered.has(id) ? await this.#sourceOf(id) : null)
    }
  }

  async #registeredIds(): Promise<ReadonlySet<number>> {
    const request = { subject: this.#subject, withDeleted: true } as const
    const listed = await this.#deps.callRegistry('list-schemas', request, this.#limits())
    if (listed.ok) return new Set(listed.value.versions.map(({ id }) => id))
    if (listed.code === 'SUBJECT_NOT_FOUND') return new Set()
    throw this.#faultOf(listed)
  }

  async #sourceOf(id: number): Promise<TypedSource> {
    const request = { id, subject: this.#subject, asDescriptors: false }
    const found = await this.#deps.callRegistry('get-schema', request, this.#limits())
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
    return new TableFault(`The schemas of ${this.#subject} cannot be read. ${message}`)
  }
}
