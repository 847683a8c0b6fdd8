/**
 * What the cluster must know about a feature's settings, beyond the type of each. A feature declares these rules in its
 * `settings.ts`. `Values` are the node settings that its rules read.
 */
import { type Setting } from './define.ts'

/** How a setting decides when data is deleted, so that a change of it needs a confirmation (`retention-cuts.ts`). */
export type RetentionRule =
  /** A topic config. Turning it off deletes records. */
  | { readonly type: 'switch' }
  /** A topic config that limits the age of a table's rows. */
  | { readonly type: 'table-age' }
  /** A node setting that limits the age of copies. They exist if a cluster config starts with `markerPrefix`. */
  | { readonly type: 'copies'; readonly markerPrefix: string }

/** The memory of one broker process. `scale` is 1 if the defaults fit, and proportionally less otherwise. */
export interface ProcessMemory {
  readonly scale: number
  readonly heapBytes: number
}

/** What must be configured for a setting to be used. */
export interface Prerequisite<Values> {
  /** Completes "not used without …". */
  readonly name: string
  readonly isMet: (values: Values) => boolean
}

export interface SettingRules<Values> {
  /** Node settings that must be the same on all brokers. */
  readonly clusterWideKeys?: readonly string[]
  /** Configs that the feature maintains itself. They are never exported or pruned. */
  readonly stateKeys?: readonly string[]
  /** Such cluster configs whose key ends in an ID, by the part before it. */
  readonly markers?: Readonly<Record<string, Setting>>
  readonly retention?: Readonly<Record<string, RetentionRule>>
  /** Computes a memory setting that the operator has not set, in bytes. */
  readonly sizes?: Readonly<Record<string, (values: Values, memory: ProcessMemory) => number>>
  readonly prerequisites?: Readonly<Record<string, Prerequisite<Values>>>
  /** Group configs that fall back to another one, if the group does not set them and the node's setting is -1. */
  readonly groupFallbacks?: Readonly<Record<string, string>>
  /** What a node logs about its settings when it starts. */
  readonly warnings?: (values: Values) => readonly string[]
}
