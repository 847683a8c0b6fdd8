/** Validates group configs beyond the type of each value. */
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  groupConfig,
  groupResource,
  heartbeatIntervalMsOf,
  validateDeadLetterTopic,
} from '../../../../config/settings/group-settings.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../metadata/core/records/config.ts'
import { type ClusterView, Draft } from '../decision.ts'
import {
  definitionVersionOf,
  queueDefinitionKey,
} from '../../../../features/queues/core/settings/queue-definition.ts'

export function rejectGroup(name: string): Rejection | undefined {
  return name === '' ? reject('INVALID_REQUEST', 'The group ID must not be empty.') : undefined
}

/** Rejects the first change that the group could not apply. */
export function rejectGroupChanges(
  view: ClusterView,
  groupId: string,
  changes: readonly ConfigRecord[],
): Rejection | undefined {
  for (const { key, value } of changes) {
    if (value === undefined) continue
    const conflict =
      key === queueDefinitionKey ? rejectDefinition(view.image, groupId, value) : undefined
    if (conflict !== undefined) return conflict
    if (key !== 'errors.deadletterqueue.topic.name' || value === '') continue
    const why = validateDeadLetterTopic(view.image, value)
    if (why !== undefined) return reject('INVALID_CONFIG', `${why} Create it first.`)
  }
  return rejectHeartbeatInterval(view, groupId, changes)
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

/** Rejects changes after which the coordinator would have to shorten a heartbeat interval that the group sets. */
function rejectHeartbeatInterval(
  view: ClusterView,
  groupId: string,
  changes: readonly ConfigRecord[],
): Rejection | undefined {
  const draft = new Draft(view)
  draft.add(changes)
  const { image, nodeConfig } = draft.view()
  const config = groupConfig(image, nodeConfig, groupId)
  for (const type of ['consumer', 'streams'] as const) {
    const [key, sessionKey] = [
      `${type}.heartbeat.interval.ms`,
      `${type}.session.timeout.ms`,
    ] as const
    const isSet = image.configs.get(groupResource(groupId))?.[key] !== undefined
    if (!isSet || heartbeatIntervalMsOf(config, type) === config[key]) continue
    const message = `${key} (${config[key]}) must be at most half of ${sessionKey} (${config[sessionKey]}). Change both in one request.`
    return reject('INVALID_CONFIG', message)
  }
  return undefined
}
