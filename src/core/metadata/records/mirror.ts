/** Records about mirrors. Since level 4 of `metadata.version`. Each holds all of its thing, and replaces the one before. */
import {
  copiedConfigs,
  copyPhase,
  mirrorPhase,
  mirrorSettings,
  partitionCopy,
} from '../../api/mirrors.ts'
import {
  flag,
  list,
  offset,
  optional,
  partition,
  text,
  topicId,
  type Value,
} from '../../api/shape.ts'
import { record } from './layout.ts'

/** The mirror of one source. */
const mirror = record('mirror', 1120, {
  sourceId: text,
  phase: mirrorPhase,
  settings: mirrorSettings,
  /** Topics that were promoted: they are not copied again when they are deleted here. */
  promotedNames: list(text),
  /** The access entries that the mirror added, by `aclKey`: it removes them when the source does. */
  aclKeys: list(text),
  users: list(text),
})
export type MirrorRecord = Value<typeof mirror>

/** A mirror without topics is gone. */
const removeMirror = record('remove-mirror', 1121, { sourceId: text })

/** A topic is the copy of the source's topic of the same name. It follows the topic's own record in the same batch. */
const mirroredTopic = record('mirrored-topic', 1122, {
  topicId,
  sourceId: text,
  sourceTopicId: optional(text),
  /** The settings as the source had them last: one that is changed here stays until the source changes it. */
  configs: copiedConfigs,
  phase: copyPhase,
  /** The promotion does not wait for the source. */
  isNow: flag,
  /** By partition, at the promotion; none when the source did not say. */
  sourceEnds: list(offset),
  areGroupsBehind: flag,
})
export type MirroredTopicRecord = Value<typeof mirroredTopic>

/** A leader's note about the copy of its partition. */
const mirroredPartition = record('mirrored-partition', 1123, {
  topicId,
  partition,
  copy: partitionCopy,
})

export const mirrorRecordTypes = [mirror, removeMirror, mirroredTopic, mirroredPartition] as const

export type AnyMirrorRecord = Value<(typeof mirrorRecordTypes)[number]>
