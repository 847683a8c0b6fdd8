/** What topics require of the schemas of their records, for a writer in the broker that checks a record long before it appends it. */
import { type TopicConfig } from '../../../config/settings/topic-settings.ts'

export type RecordSide = 'key' | 'value'

export interface SchemaRequirements {
  /** Whether only the schema registry may write to the topic. */
  readonly isRegistryTopic: (topic: string) => boolean
  /** The setting by which a topic requires a schema ID on this side. Undefined if it requires none. */
  readonly settingOf: (config: TopicConfig, side: RecordSide) => string | undefined
  /** The subject to which such an ID must belong. */
  readonly subjectOf: (topic: string, side: RecordSide) => string
}
