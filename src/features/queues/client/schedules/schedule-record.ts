/** Serializes the record of a schedule as a producer would, including the lookup of its schema IDs. */
import { type Serde } from '../../../../base/serde.ts'
import { unregisteredSchemaId, type ScheduleDefinition } from '../../core/api/schedules.ts'
import { subjectOf } from '../../../schemas/core/wire-format.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { encodeRecord } from '../../../../client/producer/encode-record.ts'
import { type ProducerRecord } from '../../../../client/records.ts'
import { schemaCacheOf } from '../../../schemas/client/schema-cache.ts'
import {
  bindingOf,
  boundSerde,
  noId,
  type SchemaBinding,
} from '../../../schemas/client/schema-serde.ts'
import { type TopicHandle } from '../../../../client/topic-handle.ts'
import { withOrderedKey } from '../../../../client/producer/json-keys.ts'

type Side = 'key' | 'value'

interface Lookup {
  readonly cluster: ClusterView
  readonly deadline: Deadline
  /** A dry run registers no schema. */
  readonly validateOnly: boolean
}

export async function scheduleRecordOf<K, V>(
  topic: TopicHandle<K, V>,
  record: ProducerRecord<K, V>,
  lookup: Lookup,
): Promise<Pick<ScheduleDefinition, Side | 'headers'>> {
  const bind = async <T>(serde: Serde<T>, side: Side): Promise<Serde<T>> => {
    const binding = bindingOf(serde)
    if (binding === undefined) return serde
    const id = await schemaIdOf(binding, topic.name, side, lookup)
    const known = [schemaCacheOf(lookup.cluster)]
    return boundSerde(serde, (each) => each.bound(() => id, known, side === 'value'))
  }
  const bound = {
    name: topic.name,
    key: await bind(topic.key, 'key'),
    value: await bind(topic.value, 'value'),
  }
  const { key, value, headers } = withOrderedKey(
    lookup.cluster,
    topic.name,
    encodeRecord(bound, record, 0),
  )
  return {
    ...(key && { key }),
    ...(value && { value }),
    headers: headers.map((each) => ({
      header: each.name,
      ...(each.value && { value: each.value }),
    })),
  }
}

async function schemaIdOf(
  binding: SchemaBinding<unknown>,
  topic: string,
  side: Side,
  { cluster, deadline, validateOnly }: Lookup,
): Promise<number> {
  const { codec, registers } = binding
  const subject = binding.subjectFor(topic, side)
  const options = { subject, registers: registers && !validateOnly, deadline }
  try {
    return await schemaCacheOf(cluster).idOf(codec, options)
  } catch (cause) {
    const isNew =
      cause instanceof SluiceError && ['SUBJECT_NOT_FOUND', 'SCHEMA_NOT_FOUND'].includes(cause.code)
    if (!isNew || !registers || !validateOnly) throw cause
  }
  // The registry can check a schema with imports only once those are registered.
  if (codec.file.imports.length === 0) {
    const request = { subject, schema: { type: codec.type, text: codec.file.text, references: [] } }
    const { problems } = await requestAnyBroker(cluster, 'check-schema', request, { deadline })
    const message = [`The schema is incompatible with ${subject}.`, ...problems].join('\n')
    if (problems.length > 0) throw new SluiceError('INCOMPATIBLE_SCHEMA', message)
  }
  return subject === subjectOf(topic, side) ? unregisteredSchemaId : noId
}
