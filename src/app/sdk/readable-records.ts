/** Converts keys and values between their schema registry encoding and JSON, for the CLI and the console. */
import { RecentMap } from '../../base/recent-map.ts'
import { type Effort } from '../../core/schema/bounds.ts'
import { schemaIdAt } from '../../core/schema/framing.ts'
import { recordJson, type RecordJson } from '../../edge/schema/record-json.ts'
import { type ClusterView } from '../../engine/client/cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../../engine/client/errors.ts'
import { knownSchemas } from '../../engine/client/schemas/known-schemas.ts'

/** A key or value as JSON. */
export interface ReadableValue {
  readonly schemaId: number
  /** Single-line JSON. Longs keep all their digits, which `JSON.parse` would round. */
  readonly json: string
  /** The Protobuf message name. Absent for the first message of the file. */
  readonly message?: string
}

const lookupTimeoutMs = 5000
/**
 * Lookups stop after this many unknown IDs: the topic then holds other data that starts with a zero byte, such as
 * counters.
 */
const missCountMax = 20

export class ReadableRecords {
  readonly #cluster: ClusterView
  /** The converter for each schema ID, or the reason why there is none. */
  readonly #known = new RecentMap<number, RecordJson | string>(1000)
  #missCount = 0
  #failure: SluiceError | undefined

  constructor(client: { readonly connection: () => ClusterView }) {
    this.#cluster = client.connection()
  }

  /** The error of a failed registry lookup. Once it is set, no further lookups are made. */
  get failure(): SluiceError | undefined {
    return this.#failure
  }

  /** Returns undefined if no registered schema can decode the bytes, or if decoding exceeds `effort`. Never rejects. */
  async read(bytes: Uint8Array | undefined, effort?: Effort): Promise<ReadableValue | undefined> {
    const id = this.#lacking(bytes)
    try {
      if (id !== undefined) await this.#translation(id)
    } catch (cause) {
      this.#failure = sluiceErrorOf(cause, 'querying the schema registry')
    }
    return this.readKnown(bytes, effort)
  }

  /** Whether `read` would query the registry. */
  lacks(bytes: Uint8Array | undefined): boolean {
    return this.#lacking(bytes) !== undefined
  }

  /** Like `read`, but uses only cached schemas. */
  readKnown(bytes: Uint8Array | undefined, effort?: Effort): ReadableValue | undefined {
    const schemaId = bytes && schemaIdAt(bytes)
    if (bytes === undefined || schemaId === undefined) return undefined
    const translation = this.#known.get(schemaId)
    try {
      return typeof translation === 'object'
        ? { schemaId, ...translation.read(bytes, effort) }
        : undefined
    } catch {
      return undefined // the bytes only happen to start with a schema ID
    }
  }

  /** Serializes a value. Rejects with `INVALID_RECORD`, which names the invalid field, or with the registry's error. */
  async write({ schemaId, json, message }: ReadableValue): Promise<Uint8Array> {
    const translation = this.#known.get(schemaId) ?? (await this.#translation(schemaId))
    if (typeof translation === 'string') throw new SluiceError('INVALID_RECORD', translation)
    try {
      return translation.write(json, message)
    } catch (cause) {
      throw new SluiceError(
        'INVALID_RECORD',
        `it does not match the schema ${schemaId}: ${messageOf(cause)}`,
        { cause },
      )
    }
  }

  #lacking(bytes: Uint8Array | undefined): number | undefined {
    const id = bytes && schemaIdAt(bytes)
    const mayLookUp = this.#failure === undefined && this.#missCount < missCountMax
    return mayLookUp && id !== undefined && id > 0 && this.#known.get(id) === undefined
      ? id
      : undefined
  }

  async #translation(id: number): Promise<RecordJson | string> {
    const known = knownSchemas(this.#cluster)
    await known.learn(id, { atMs: this.#cluster.ports.clock.nowMs() + lookupTimeoutMs })
    const writer = known.get(id) ?? ''
    let translation: RecordJson | string
    try {
      translation = typeof writer === 'string' ? writer : recordJson(id, writer)
    } catch (cause) {
      translation = `the schema ${id} cannot be used here: ${messageOf(cause)}`
    }
    if (typeof writer === 'string') this.#missCount += 1
    this.#known.set(id, translation)
    return translation
  }
}

function messageOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause)
}
