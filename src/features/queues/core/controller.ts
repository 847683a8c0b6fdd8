/** The controller's rules for the configs of queues, and for their internal topics. */
import { type ControllerFeature } from '../../../cluster/controller/core/controller-feature.ts'
import { type FactorKey } from '../../../cluster/controller/core/feature-rules.ts'
import { requireLevel, safeDefaultsLevel } from '../../../cluster/metadata/core/features.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../cluster/metadata/core/records/config.ts'
import { groupResource } from '../../../config/settings/group-settings.ts'
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { scheduledTopic, shareStateTopic } from '../../../protocol/core/api/internal-topics.ts'
import { definitionVersionOf, keyLimitKeys, queueDefinitionKey } from './settings/queue-settings.ts'
import { validateDeadLetterTopic } from './share-config.ts'

const factorKeys = new Map<string, FactorKey>([
  [shareStateTopic, 'share.coordinator.state.topic.replication.factor'],
  [scheduledTopic, 'scheduled.topic.replication.factor'],
])

export const queueController: ControllerFeature = {
  rejectTopicConfigs: (_, { name, after }) => validateScheduledTopic(name, after),
  rejectConfigs: ({ image }, { resource, records }) =>
    resource.type === 'group' ? rejectGroupChanges(image, resource.name, records) : undefined,
  factorKeyOf: (_, topic) => factorKeys.get(topic),
}

/** Rejects configs that would expose `__scheduled` to retention, which would delete records before they are due. */
function validateScheduledTopic(
  topic: string,
  configs: Readonly<Record<string, string | undefined>>,
): Rejection | undefined {
  if (topic !== scheduledTopic || configs['cleanup.policy'] === 'compact') return undefined
  return reject(
    'INVALID_CONFIG',
    `${topic} must have cleanup.policy=compact, so that scheduled records are kept until they are due.`,
  )
}

/** Rejects the first change that the group could not apply. */
function rejectGroupChanges(
  image: MetadataImage,
  groupId: string,
  changes: readonly ConfigRecord[],
): Rejection | undefined {
  for (const { key, value } of changes) {
    if (value === undefined) continue
    const tooOld = requireLevel(image, safeDefaultsLevel, key)
    if (tooOld !== undefined && keyLimitKeys.includes(key)) return tooOld
    const conflict =
      key === queueDefinitionKey ? rejectDefinition(image, groupId, value) : undefined
    if (conflict !== undefined) return conflict
    if (key !== 'errors.deadletterqueue.topic.name' || value === '') continue
    const why = validateDeadLetterTopic(image, value)
    if (why !== undefined) return reject('INVALID_CONFIG', `${why} Create it first.`)
  }
  return undefined
}

function rejectDefinition(
  image: MetadataImage,
  groupId: string,
  value: string,
): Rejection | undefined {
  const stored = definitionVersionOf(
    image.configs.get(groupResource(groupId))?.[queueDefinitionKey] ?? '',
  )
  if (stored === undefined || (definitionVersionOf(value) ?? Infinity) > stored) return undefined
  const message = `Queue ${groupId} has a definition of version ${stored}. Use a higher version, or unset ${queueDefinitionKey} first.`
  return reject('POLICY_VIOLATION', message)
}
