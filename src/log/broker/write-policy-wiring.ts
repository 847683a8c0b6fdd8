/** The rules that each feature adds to the write policies of its partitions. */
import { reject } from '../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../protocol/core/api/internal-topics.ts'
import { validationKeys } from '../../features/schemas/core/settings/schema-settings.ts'
import { rejectMirrorWrite } from '../../cluster/metadata/core/image/read-only.ts'
import { isRegistryTopic } from '../../features/schemas/core/schemas-topic.ts'
import { type WritePolicySource } from '../partitions/write-policies.ts'
import { type ScheduledRecordManager } from '../../features/queues/broker/schedule/scheduled-record-manager.ts'
import { type SchemaRegistry } from '../../features/schemas/broker/schema-registry.ts'
import {
  type CapacityDeps,
  queueCapacity,
} from '../../features/queues/broker/share/queue-capacity.ts'

export function featureWritePolicies(
  features: CapacityDeps & {
    readonly schedules: ScheduledRecordManager
    readonly schemas: SchemaRegistry
  },
): readonly WritePolicySource[] {
  return [
    coordinatorState,
    registryTopic,
    schemaValidation(features.schemas),
    scheduledRecords(features.schedules),
    queueCapacity(features),
    mirror,
    restore,
  ]
}

const coordinatorState: WritePolicySource = ({ isInternal, topicName, partition }) => {
  if (!isInternal || topicName === scheduledTopic) return undefined
  const message = `${topicName}-${partition} is written by coordinators only`
  return { reserved: reject('INVALID_TOPIC_EXCEPTION', message) }
}

const registryTopic: WritePolicySource = ({ topicName, partition }, image) => {
  if (!isRegistryTopic(image, topicName)) return undefined
  const message = `${topicName}-${partition} is written by the cluster's schema registry only`
  return { reserved: reject('INVALID_TOPIC_EXCEPTION', message) }
}

function schemaValidation(schemas: SchemaRegistry): WritePolicySource {
  return (hosted) => {
    const { topicName: topic } = hosted
    const config = hosted.config()
    const isOn = config[validationKeys.key] || config[validationKeys.value]
    if (!isOn || hosted.isInternal) return undefined
    return {
      validate: async (batch, deadlineAtMs) =>
        schemas.validation.validate({ ...batch, topic, config, deadlineAtMs }),
    }
  }
}

/** Scheduled records are decoded one by one, and only then receive their keys (`features/queues/core/schedule/admit.ts`). */
function scheduledRecords(schedules: ScheduledRecordManager): WritePolicySource {
  return ({ topicName, partition }) => {
    if (topicName !== scheduledTopic) return undefined
    return {
      codec: 'none',
      needsKeys: false,
      // The target topic's limits apply, relative to the delivery time.
      behindMsMax: Infinity,
      aheadMsMax: Infinity,
      awaitCapacity: async (deadlineAtMs) => schedules.waitForCapacity(partition, deadlineAtMs),
      transform: (batches, caller) => schedules.admit(partition, batches, caller),
    }
  }
}

const mirror: WritePolicySource = ({ topicId }, image) => {
  const readOnly = rejectMirrorWrite(image, topicId)
  return readOnly && { readOnly }
}

const restore: WritePolicySource = ({ isRestoring, topicName }) => {
  if (!isRestoring) return undefined
  const message = `Topic ${topicName} is being restored from a backup, and accepts records once sluice backup restore has finished`
  return { readOnly: reject('POLICY_VIOLATION', message) }
}
