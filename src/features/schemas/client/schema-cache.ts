/**
 * A client's cache of the schema registry. It resolves the schema IDs in consumed records, and looks up the IDs of the
 * schemas that the client writes. An ID never changes its meaning, so each schema is fetched only once.
 */
import { RecentMap } from '../../../base/recent-map.ts'
import { type SchemaReference, type SubjectVersion } from '../core/api/schemas.ts'
import { type SchemaCodec, type SchemaFile, type WriterSchema } from '../core/schema-codec.ts'
import { requestAnyBroker } from '../../../client/cluster/request-any-broker.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type Deadline } from '../../../client/cluster/deadline.ts'
import { type KnownSchemas, type SchemaLookup } from '../../../client/schema-binding.ts'

/**
 * An unknown ID is looked up again after this time, because a mirrored `_schemas` topic may lag behind mirrored
 * records.
 */
const missingMs = 30_000
const missingCountMax = 10_000

const caches = new WeakMap<ClusterView, SchemaCache>()

export function schemaCacheOf(cluster: ClusterView): SchemaCache {
  const known = caches.get(cluster) ?? new SchemaCache(cluster)
  caches.set(cluster, known)
  return known
}

export class SchemaCache implements KnownSchemas {
  readonly #cluster: ClusterView
  readonly #found = new Map<number, WriterSchema>()
  readonly #missing = new RecentMap<number, { readonly why: string; readonly atMs: number }>(
    missingCountMax,
  )
  readonly #pending = new Map<number, Promise<void>>()

  constructor(cluster: ClusterView) {
    this.#cluster = cluster
  }

  /** Returns the schema with this ID, or the reason why there is none. Undefined if it was never looked up. */
  get(id: number): WriterSchema | string | undefined {
    return this.#found.get(id) ?? this.#missing.get(id)?.why
  }

  /** Whether `load` would query the registry. */
  needsLookup(id: number): boolean {
    if (this.#found.has(id)) return false
    return (
      this.#cluster.ports.clock.nowMs() - (this.#missing.get(id)?.atMs ?? -Infinity) > missingMs
    )
  }

  /** Fetches a schema unless it is cached. Rejects if the registry does not respond. */
  async load(id: number, deadline: Deadline): Promise<void> {
    if (!this.needsLookup(id)) return
    const pending =
      this.#pending.get(id) ?? this.#fetch(id, deadline).finally(() => this.#pending.delete(id))
    this.#pending.set(id, pending)
    await pending
  }

  /** Loads every version that a subject has ever had. */
  async loadSubject(subject: string, deadline: Deadline): Promise<void> {
    const request = { subject, withDeleted: true } as const
    const { versions } = await requestAnyBroker(this.#cluster, 'list-schemas', request, {
      deadline,
    })
    for (const { id } of versions) await this.load(id, deadline)
  }

  /** Registers or looks up a schema and the files that it imports, and returns its ID. */
  async idOf(
    { type, file }: Pick<SchemaCodec<unknown>, 'type' | 'file'>,
    options: SchemaLookup,
  ): Promise<number> {
    const { registers, deadline } = options
    const done = new Map<string, SubjectVersion>()
    const versionOf = async (
      subject: string,
      { text, imports }: SchemaFile,
    ): Promise<SubjectVersion> => {
      const references: SchemaReference[] = []
      for (const { name, ...imported } of imports) {
        const { version } = done.get(name) ?? (await versionOf(name, imported))
        references.push({ name, subject: name, version })
      }
      const request = { subject, schema: { type, text, references }, normalize: true }
      const found = registers
        ? (await requestAnyBroker(this.#cluster, 'register-schema', request, { deadline }))
            .registered
        : (
            await requestAnyBroker(
              this.#cluster,
              'look-up-schema',
              { ...request, withDeleted: false },
              { deadline },
            )
          ).found
      done.set(subject, found)
      return found
    }
    return (await versionOf(options.subject, file)).id
  }

  async #fetch(id: number, { atMs }: Deadline): Promise<void> {
    try {
      // The caller's signal is not used, because other callers may be waiting for the same response.
      const request = { id, asDescriptors: true }
      this.#found.set(
        id,
        await requestAnyBroker(this.#cluster, 'get-schema', request, { deadline: { atMs } }),
      )
    } catch (cause) {
      const isInvalidId =
        cause instanceof SluiceError && ['SCHEMA_NOT_FOUND', 'INVALID_SCHEMA'].includes(cause.code)
      if (!isInvalidId) throw cause
      this.#missing.set(id, { why: cause.message, atMs: this.#cluster.ports.clock.nowMs() })
    }
  }
}
