/**
 * The rules that features add to the controller's decisions about topics and configs. Each is a pure function. The
 * controller calls the features in the order of their list, and the first rejection ends a decision.
 */
import { type TopicId } from '../../../base/id.ts'
import { type NodeConfigContext } from '../../../config/effective-config.ts'
import { type SettingKey } from '../../../config/settings.ts'
import { type ConfigResource } from '../../../protocol/core/api/cluster-admin.ts'
import { type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type MetadataImage } from '../../metadata/core/image/image.ts'
import { type ConfigRecord } from '../../metadata/core/records/config.ts'

/** The image before a change, and the settings of the deciding node. */
export interface ConfigView {
  readonly image: MetadataImage
  readonly nodeConfig: NodeConfigContext
}

/** The overrides of a topic before and after a change. A new topic has no `before`. */
export interface TopicChange {
  readonly name: string
  readonly before?: Readonly<Record<string, string | undefined>>
  readonly after: Readonly<Record<string, string | undefined>>
}

/** A change to the configs of anything but a topic. */
export interface ResourceChange {
  readonly resource: ConfigResource
  readonly records: readonly ConfigRecord[]
}

export type FactorKey = Extract<SettingKey, `${string}.replication.factor`>

export interface FeatureRules {
  readonly rejectTopicConfigs?: (view: ConfigView, change: TopicChange) => Rejection | undefined
  readonly rejectConfigs?: (view: ConfigView, change: ResourceChange) => Rejection | undefined
  /** Whether setting this value succeeds without effect. */
  readonly ignoresConfig?: (image: MetadataImage, key: string, value: string) => boolean
  /** Rejects deleting a topic or adding partitions to it. `what` completes "it cannot …". */
  readonly rejectReshaping?: (
    image: MetadataImage,
    topic: string,
    what: string,
  ) => Rejection | undefined
  /** The records that go into the same batch as a change to an existing topic's configs. */
  readonly onTopicConfigs?: (view: ConfigView, change: TopicChange) => readonly ConfigRecord[]
  /** The records that go into the same batch as these. */
  readonly onConfigs?: (
    image: MetadataImage,
    records: readonly ConfigRecord[],
  ) => readonly ConfigRecord[]
  /** The records that go into the same batch as the deletion of a topic. */
  readonly onDeletion?: (
    image: MetadataImage,
    topic: { readonly id: TopicId; readonly name: string },
  ) => readonly ConfigRecord[]
  /** For an internal topic of the feature, the setting that has its replication factor. */
  readonly factorKeyOf?: (image: MetadataImage, topic: string) => FactorKey | undefined
}

/** Returns the first result of `ask` that is defined. */
export function firstOf<T>(
  features: readonly FeatureRules[],
  ask: (rules: FeatureRules) => T | undefined,
): T | undefined {
  return features
    .values()
    .map(ask)
    .find((result) => result !== undefined)
}
