/** Converts keys and values between their schema registry encoding and JSON, for the CLI and the console. */
import { RecentMap } from '../../../base/recent-map.ts'
import { type StepBudget } from '../../../base/step-budget.ts'
import { schemaIdAt } from '../../../protocol/core/record/schema-id.ts'
import { recordJson, type RecordJson, type RecordJsonOptions } from '../host/record-json.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../../../client/errors.ts'
import { schemaCacheOf } from '../client/schema-cache.ts'
import { type ReadableValue, type RecordConverter } from '../../../app/operations/record-schemas.ts'

const lookupTimeoutMs = 5000
/**
 * Lookups stop after this many unknown IDs: the topic then holds other data that starts with a zero byte, such as
 * counters.
 */
const missCountMax = 20

export class ReadableRecords implements RecordConverter {
  readonly #cluster: ClusterView
  readonly #options: RecordJsonOptions
  /** The converter for each schema ID, or the reason why there is none. */
  readonly #converters = new RecentMap<number, RecordJson | string>(1000)
  #missCount = 0
  #failure: SluiceError | undefined
  #firstProblem: string | undefined

  constructor(client: { readonly connection: () => ClusterView }, options: RecordJsonOptions = {}) {
    this.#options = options
    this.#cluster = client.connection()
  }

  get failure(): SluiceError | undefined {
    return this.#failure
  }

  get firstProblem(): string | undefined {
    return this.#firstProblem
  }

  async read(
    bytes: Uint8Array | undefined,
    effort?: StepBudget,
  ): Promise<ReadableValue | undefined> {
    const id = this.#uncachedId(bytes)
    try {
      if (id !== undefined) await this.#loadConverter(id)
    } catch (cause) {
      this.#failure = sluiceErrorOf(cause, 'querying the schema registry')
    }
    return this.readCached(bytes, effort)
  }

  needsLookup(bytes: Uint8Array | undefined): boolean {
    return this.#uncachedId(bytes) !== undefined
  }

  readCached(bytes: Uint8Array | undefined, effort?: StepBudget): ReadableValue | undefined {
    const schemaId = bytes && schemaIdAt(bytes)
    if (bytes === undefined || schemaId === undefined) return undefined
    const converter = this.#converters.get(schemaId)
    try {
      return typeof converter === 'object'
        ? { schemaId, ...converter.read(bytes, effort) }
        : undefined
    } catch (cause) {
      this.#firstProblem ??= `schema ${schemaId}: ${messageOf(cause)}`
      return undefined // the bytes may only happen to start with a schema ID
    }
  }

  async write(
    { schemaId, json, message, rawDecimals }: ReadableValue,
    side: 'key' | 'value' = 'value',
  ): Promise<Uint8Array> {
    const converter = this.#converters.get(schemaId) ?? (await this.#loadConverter(schemaId))
    if (typeof converter === 'string') throw new SluiceError('INVALID_RECORD', converter)
    try {
      return converter.write(json, message, rawDecimals, side === 'key')
    } catch (cause) {
      throw new SluiceError(
        'INVALID_RECORD',
        `it does not match the schema ${schemaId}: ${messageOf(cause)}`,
        { cause },
      )
    }
  }

  #uncachedId(bytes: Uint8Array | undefined): number | undefined {
    const id = bytes && schemaIdAt(bytes)
    const mayLookUp = this.#failure === undefined && this.#missCount < missCountMax
    return mayLookUp && id !== undefined && id > 0 && this.#converters.get(id) === undefined
      ? id
      : undefined
  }

  async #loadConverter(id: number): Promise<RecordJson | string> {
    const known = schemaCacheOf(this.#cluster)
    await known.load(id, { atMs: this.#cluster.ports.clock.nowMs() + lookupTimeoutMs })
    const writer = known.get(id) ?? ''
    let converter: RecordJson | string
    try {
      converter = typeof writer === 'string' ? writer : recordJson(id, writer, this.#options)
    } catch (cause) {
      converter = `the schema ${id} cannot be used here: ${messageOf(cause)}`
      this.#firstProblem ??= converter
    }
    if (typeof writer === 'string') this.#missCount += 1
    this.#converters.set(id, converter)
    return converter
  }
}

function messageOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause)
}
