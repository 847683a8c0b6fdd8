/** The controller's part of the schema registry: it creates or takes over the `_schemas` topic, and then protects it. */
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { topicResource } from '../../../config/effective-config.ts'
import { type ConfigRecord } from '../../../cluster/metadata/core/records/config.ts'
import {
  isRegistryTopic,
  rejectIfDisabled,
  schemasTopicOf,
  takeoverKey,
  takeoverOf,
} from './schemas-topic.ts'
import { decided } from '../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision } from '../../../cluster/controller/core/decision.ts'
import { type SoftState } from '../../../cluster/controller/core/soft-state.ts'
import { decideCreateTopics } from '../../../cluster/controller/core/topics/create.ts'
import { countHosts } from '../../../cluster/metadata/core/hosts.ts'
import { type ControllerFeature } from '../../../cluster/controller/core/controller-feature.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'

const resource = topicResource(schemasTopic)

/** Retention would delete schemas after a week. */
const compacted = { key: 'cleanup.policy', value: 'compact' }

export const schemaController: ControllerFeature = {
  deciders: { 'take-over-schemas': decideTakeOverSchemas },
  rejectTopicConfigs: ({ image }, { name, after }) => rejectSchemaConfigs(image, name, after),
  rejectReshaping: rejectSchemasTopic,
  factorKeyOf: (image, topic) =>
    isRegistryTopic(image, topic) ? 'offsets.topic.replication.factor' : undefined,
}

/** Creates `_schemas` if it does not exist. Repeating a takeover changes nothing. */
function decideTakeOverSchemas(
  view: ClusterView,
  { isUndone, onlyIfUnused }: Apis['take-over-schemas']['request'],
  context: Pick<SoftState, 'newTopicId'>,
): Decision<Apis['take-over-schemas']['response']> {
  const { image } = view
  const reply = { isOn: !isUndone }
  if (takeoverOf(image) !== undefined)
    return decided(isUndone ? [{ type: 'config', resource, key: takeoverKey }] : [], reply)
  if (isUndone && (image.topicIds.has(schemasTopic) || mayMirrorSchemas(image)))
    return decided([], reply)
  const disabled = rejectIfDisabled(image)
  if (disabled !== undefined && onlyIfUnused === true) return disabled
  // Only a topic without the mark keeps the registry disabled: an upgrade or a deletion ends the other reasons.
  const marks: ConfigRecord[] = [{ type: 'config', resource, ...compacted }]
  if (!isUndone)
    marks.push({ type: 'config', resource, key: takeoverKey, value: String(image.offset) })
  const partitionCount = schemasTopicOf(image)?.partitions.length
  if (partitionCount === 1) return decided(marks, reply)
  if (partitionCount !== undefined) {
    const message = `Topic ${schemasTopic} has ${partitionCount} partitions, but the schema registry requires exactly one. Copy its records to a topic with one partition.`
    return reject('INVALID_PARTITIONS', message)
  }
  const configured = view.nodeConfig.settings['offsets.topic.replication.factor']
  const replicationFactor = Math.min(configured, countHosts(image.brokers.values()))
  const topic = { name: schemasTopic, partitionCount: 1, replicationFactor, configs: {} }
  const creation = decideCreateTopics(view, { topics: [topic], validateOnly: false }, context)
  if (!creation.ok) return creation
  const error = creation.reply(image.offset).topics[0]?.error
  if (error === undefined) return decided([...creation.records, ...marks], reply)
  return reject(error.code, `The topic ${schemasTopic} cannot be created: ${error.message}`)
}

/** A running mirror may still bring the source's `_schemas`, and needs the name for it. */
function mayMirrorSchemas({ mirrors }: MetadataImage): boolean {
  return [...mirrors.sources.values()].some(({ phase }) => phase === 'running')
}

/**
 * Rejects an operation on the registry's topic, such as deleting it or adding partitions. `what` describes the
 * operation.
 */
function rejectSchemasTopic(
  image: MetadataImage,
  name: string,
  what: string,
): Rejection | undefined {
  if (!isRegistryTopic(image, name)) return undefined
  return reject(
    'INVALID_TOPIC_EXCEPTION',
    `Topic ${name} stores the schemas of the registry: it cannot ${what}.`,
  )
}

/** Rejects topic configs that would lose schemas. */
function rejectSchemaConfigs(
  image: MetadataImage,
  topic: string,
  configs: Readonly<Record<string, string | undefined>>,
): Rejection | undefined {
  if (isRegistryTopic(image, topic) && configs[compacted.key] !== compacted.value)
    return rejectSchemasTopic(image, topic, 'have a cleanup.policy other than compact')
  return undefined
}
