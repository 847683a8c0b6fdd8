/**
 * Runs the scans of one search in the scanning thread. It looks up the schemas that the records turn out to use, with the
 * caller's permissions, and collects the evidence for hints.
 */
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type FilterHint, hintsOf, noEvidence } from '../../../protocol/http/core/filter-hints.ts'
import { type Term } from '../../../protocol/http/core/record-filter.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { RecordThreads } from '../record-threads.ts'
import { type ScanRequest, type ScanResult } from './scan.ts'
import { type SchemaHooks } from '../web-hooks.ts'
import { reject } from '../../../protocol/core/api/error-code.ts'

const lookupTimeoutMs = 3000
/** After this many unknown IDs, the topic holds other data that starts with a zero byte, such as counters. */
const missCountMax = 20
/** Every scan copies the schemas to the thread, so their total length is limited. */
const schemaLengthMax = 16_000_000

export class RecordMatcher {
  readonly #access: ClusterAccess
  readonly #terms: readonly Term[]
  readonly #logicalTypes: boolean
  readonly #schemas = new Map<number, string | null>()
  readonly #lookups = new Map<number, Promise<void>>()
  readonly #evidence = noEvidence()
  #missCount = 0
  #schemaLength = 0
  #isRegistryOff: boolean
  /** Why no further schemas are looked up, although the records may need them. */
  #failure: string | undefined

  constructor(access: ClusterAccess, terms: readonly Term[], logicalTypes: boolean) {
    this.#access = access
    this.#terms = terms
    this.#logicalTypes = logicalTypes
    this.#isRegistryOff = access.shared.listen.topics?.idOf(schemasTopic) === undefined
  }

  /** Scans again whenever the batches have a schema ID that was not looked up yet. */
  async scan(
    request: Pick<ScanRequest, 'topic' | 'range' | 'aborted' | 'countMax' | 'bytesMax' | 'order'>,
    batches: readonly Uint8Array[],
  ): Promise<ScanResult> {
    for (;;) {
      const mayLookUp = this.#mayLookUp()
      const scanned = await this.#access.shared.service(RecordThreads).scan(
        {
          ...request,
          terms: this.#terms,
          evidence: this.#evidence,
          schemas: { byId: new Map(this.#schemas), mayLookUp, logicalTypes: this.#logicalTypes },
        },
        batches,
      )
      if (scanned.missingIds.length === 0) return this.#accept(scanned)
      for (const id of scanned.missingIds) {
        if (!this.#mayLookUp()) break
        const lookup = this.#lookups.get(id) ?? this.#lookUp(id)
        this.#lookups.set(id, lookup)
        await lookup
      }
    }
  }

  /** The response field that explains why nothing has matched so far. */
  hints(): { readonly hints?: readonly FilterHint[] } {
    const hints = hintsOf(this.#terms, this.#evidence)
    return hints.length === 0 ? {} : { hints }
  }

  /** Lets a long-running search use the registry again after a failed lookup. */
  retryLookups(): void {
    if (this.#schemaLength <= schemaLengthMax) this.#failure = undefined
  }

  #accept(scanned: ScanResult): ScanResult {
    const [own, { evidence }] = [this.#evidence, scanned]
    own.hasRecords ||= evidence.hasRecords
    own.hasMatch ||= evidence.hasMatch
    own.sampledCount = Math.max(own.sampledCount, evidence.sampledCount)
    for (const source of evidence.resolved) own.resolved.add(source)
    for (const path of evidence.paths) own.paths.add(path)
    if (this.#failure === undefined || this.#terms.length === 0) return scanned
    const problem = `Some records were searched without their schema: ${this.#failure}`
    return { ...scanned, batchErrors: [...scanned.batchErrors, problem] }
  }

  #mayLookUp(): boolean {
    return !this.#isRegistryOff && this.#failure === undefined && this.#missCount < missCountMax
  }

  async #lookUp(id: number): Promise<void> {
    const outcome = await lookUpSchema(this.#access, id, lookupTimeoutMs)
    this.#lookups.delete(id)
    if (outcome.ok) {
      this.#schemas.set(id, outcome.value.source)
      this.#schemaLength += outcome.value.textLength
      if (this.#schemaLength > schemaLengthMax)
        this.#failure = `their schemas have more than ${schemaLengthMax} characters. Search a shorter range.`
    } else if (outcome.code === 'SCHEMA_NOT_FOUND' || outcome.code === 'INVALID_SCHEMA') {
      this.#schemas.set(id, null)
      this.#missCount += 1
    } else if (outcome.code === 'SCHEMA_REGISTRY_OFF') this.#isRegistryOff = true
    else this.#failure = outcome.message
  }
}

export const lookUpSchema: SchemaHooks<ClusterAccess>['lookUp'] = async (access, id, timeoutMs) =>
  access.shared.hooks.schemas?.lookUp(access, id, timeoutMs) ??
  reject('SCHEMA_REGISTRY_OFF', 'This build has no schema registry.')
