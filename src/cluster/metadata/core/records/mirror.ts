/**
 * The metadata records for mirrors. Each holds the full state of its subject and replaces the previous record.
 */
import {
  basicMirrorSettings,
  type MirrorSettings,
  mirroredConfigs,
  mirrorTopicPhase,
  mirrorPhase,
  mirrorSettings,
  mirrorPartitionState,
  usesOauthOptions,
} from '../../../../protocol/core/api/mirror-state.ts'
import {
  flag,
  list,
  offset,
  optional,
  partition,
  text,
  topicId,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { record } from './layout.ts'

const mirrorFields = {
  sourceId: text,
  phase: mirrorPhase,
  settings: mirrorSettings,
  /** Promoted topics. They are not mirrored again if they are deleted in this cluster. */
  promotedNames: list(text),
  /** The `aclKey` of each ACL that the mirror added. The mirror removes them when the source does. */
  aclKeys: list(text),
  users: list(text),
}

/** The mirror of one source cluster. Version 2 adds the OAuth options. */
const mirror = {
  ...record('mirror', 1120, mirrorFields),
  version: 2,
  previous: {
    ...record('mirror', 1120, { ...mirrorFields, settings: basicMirrorSettings }),
    canHold: ({ settings }: { readonly settings: MirrorSettings }) => !usesOauthOptions(settings),
  },
}
export type MirrorRecord = Value<typeof mirror>

/** Removes a mirror that has no topics. */
const removeMirror = record('remove-mirror', 1121, { sourceId: text })

/**
 * Marks a topic as the mirror of the source topic with the same name. First written right after the topic's records, in
 * the same batch.
 */
const mirroredTopic = record('mirrored-topic', 1122, {
  topicId,
  sourceId: text,
  sourceTopicId: optional(text),
  /** The configs as last seen at the source. A local override stays until the source changes that config. */
  configs: mirroredConfigs,
  phase: mirrorTopicPhase,
  /** The promotion does not wait for the source. */
  isNow: flag,
  /** The source's end offset of each partition at promotion. Empty if the source did not report them. */
  sourceEnds: list(offset),
  areGroupsBehind: flag,
})
export type MirroredTopicRecord = Value<typeof mirroredTopic>

/** A partition's mirroring state, as reported by its leader. */
const mirroredPartition = record('mirrored-partition', 1123, {
  topicId,
  partition,
  copy: mirrorPartitionState,
})

export const mirrorRecordTypes = [mirror, removeMirror, mirroredTopic, mirroredPartition] as const

export type AnyMirrorRecord = Value<(typeof mirrorRecordTypes)[number]>
