/**
 * Uploads the schema registry for `sluice backup restore`. Records are unreadable without their schemas, and `_schemas`
 * is compacted, so it is not tiered. Its leader writes a single document whenever the registry has changed.
 *
 * Invariant: the write is conditional, and a leader never overwrites the intact document of a later leader.
 */
import {
  encodeRegistrySnapshot,
  type LeaderSnapshot,
  storedLeaderEpoch,
} from '../../../schemas/core/registry/snapshot.ts'
import { schemasPrefix } from '../../core/tiered/keys.ts'
import { type TierDeps } from './tier-deps.ts'

/**
 * Resolves to undefined if this broker does not lead the registry, the registry never had a schema, or its revision is
 * still `known`.
 */
export type ChangedSchemas = (known: string | undefined) => Promise<LeaderSnapshot | undefined>

/** Unchanged schemas are written again after this long, in case the store has lost them. */
const refreshMs = 3_600_000

export class SchemaBackup {
  readonly #deps: TierDeps
  readonly #changed: ChangedSchemas
  /** The latest revision that needs no upload. */
  #revision: string | undefined
  #refreshAtMs = 0

  constructor(deps: TierDeps, changed: ChangedSchemas) {
    this.#deps = deps
    this.#changed = changed
  }

  /** Rejects with `ObjectStoreFault`. */
  async runOnce(): Promise<void> {
    const { bucket, clusterId, ensureChecked, ports } = this.#deps
    const nowMs = ports.clock.nowMs()
    if (nowMs >= this.#refreshAtMs)
      [this.#revision, this.#refreshAtMs] = [undefined, nowMs + refreshMs]
    const snapshot = await this.#changed(this.#revision)
    if (snapshot === undefined) return
    await ensureChecked()
    const key = `${schemasPrefix(clusterId)}${snapshot.topicId}.jsonl`
    const found = await bucket.get(key, storedLeaderEpoch)
    const isDeposed = found !== undefined && found.value > snapshot.leaderEpoch
    if (
      isDeposed ||
      (await bucket.swap(key, encodeRegistrySnapshot(snapshot), found?.version)) !== undefined
    )
      this.#revision = snapshot.revision
  }
}
