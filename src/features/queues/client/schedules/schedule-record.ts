/** Serializes the record of a schedule as a producer would, including the lookup of its schema IDs. */
import { type Serde } from '../../../../base/serde.ts'
import { unregisteredSchemaId, type ScheduleDefinition } from '../../core/api/schedules.ts'
import { subjectOf } from '../../../../protocol/core/record/schema-id.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { encodeRecord, withOrderedKey } from '../../../../client/producer/encode-record.ts'
import { type ProducerRecord } from '../../../../client/records.ts'
import {
  bindingOf,
  boundSerde,
  noId,
  type SchemaBinding,
} from '../../../../client/schema-binding.ts'
import { type TopicHandle } from '../../../../client/topic-handle.ts'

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
    return boundSerde(serde, (each) => each.boundTo(lookup.cluster, () => id, side === 'value'))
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
  binding: SchemaBinding,
  topic: string,
  side: Side,
  { cluster, deadline, validateOnly }: Lookup,
): Promise<number> {
  const subject = binding.subjectFor(topic, side)
  const lookup = { subject, registers: binding.registers, deadline }
  if (!validateOnly) return binding.idIn(cluster, lookup)
  const id = await binding.dryRunIdIn(cluster, lookup)
  return id ?? (subject === subjectOf(topic, side) ? unregisteredSchemaId : noId)
}
