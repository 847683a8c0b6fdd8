/** The metadata records for configs and feature levels, and the no-op record (KIP-631, KIP-584). */
import { optional, text, type Value } from '../../../../protocol/core/api/shape.ts'
import { featureLevel, record } from './layout.ts'

/** Sets one config of a resource, or deletes it if there is no value. */
export const config = record('config', 4, {
  /** A key of the image's `configs` or `quotas`. */
  resource: text,
  key: text,
  value: optional(text),
})
export type ConfigRecord = Value<typeof config>

/** Sets the finalized level of a feature. */
export const featureLevelChange = record('feature-level', 12, { name: text, level: featureLevel })

export const noOp = record('no-op', 20, {})
