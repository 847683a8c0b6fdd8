/** Reads the stored configs that decide whether a change shortens retention, and previews the change of one resource. */
import { type ConfigEntry, type ConfigResource } from '../../protocol/core/api/cluster-admin.ts'
import { type DescribeResourcesResponse } from '../../protocol/core/api/describe-resources.ts'
import {
  affectsRetention,
  type ConfigEdit,
  type RetentionCut,
  retentionCuts,
  type StoredConfigs,
} from '../../config/retention-cuts.ts'
import { checkConfig } from '../../cluster/controller/core/config/check.ts'
import { type Deadline, deadlineOf } from '../../client/cluster/deadline.ts'
import { throwItemError } from '../../client/cluster/lost-response.ts'
import { requestAnyBroker } from '../../client/cluster/request-any-broker.ts'
import {
  type AdminClient,
  describeRecordLosses,
  findRecordLosses,
  unknownIfFailed,
} from './record-loss.ts'

type Values = Readonly<Record<string, string>>

/** Returns a sentence for each loss of existing records. Rejects if the cluster would reject a change of retention. */
export async function previewRecordLosses(
  client: AdminClient,
  edit: ConfigEdit,
  timeoutMs = 15_000,
): Promise<readonly string[]> {
  return describeRecordLosses(
    await findRecordLosses(client, await findRetentionCuts(client, edit, timeoutMs)),
  )
}

/** Returns the limits that the change lowers, whether or not a record exceeds them now. */
export async function findRetentionCuts(
  client: AdminClient,
  edit: ConfigEdit,
  timeoutMs = 15_000,
): Promise<readonly RetentionCut[]> {
  if (!affectsRetention(edit)) return []
  const cluster = client.connection()
  const deadline = deadlineOf(cluster.ports.clock, {}, timeoutMs)
  const request = { resources: [edit], validateOnly: true }
  throwItemError(
    (await requestAnyBroker(cluster, 'alter-configs', request, { deadline })).resources[0]?.error,
  )
  const { resource } = edit
  const changes = edit.changes.map((change) => {
    const checked =
      change.value === undefined ? undefined : checkConfig(resource, change.key, change.value)
    return checked?.ok === true ? { ...change, value: checked.value } : change
  })
  return retentionCuts([{ resource, changes }], await readStored(client, resource, deadline))
}

async function readStored(
  client: AdminClient,
  resource: ConfigResource,
  deadline: Deadline,
): Promise<StoredConfigs> {
  const cluster = { type: 'cluster', name: '' } as const
  const [ofCluster, state] = await Promise.all([
    client.admin.describeConfig(cluster).catch(unknownIfFailed),
    requestAnyBroker(client.connection(), 'describe-resources', { checks: [] }, { deadline }).catch(
      unknownIfFailed,
    ),
  ])
  if (state !== undefined) return storedConfigsOf(state, staticValuesOf(ofCluster ?? []))
  const described = resource.type === 'topic' ? resource : cluster
  const entries =
    (resource.type === 'topic'
      ? await client.admin.describeConfig(resource).catch(unknownIfFailed)
      : ofCluster) ?? []
  // A caller without permission on the cluster still sees what its topic inherits on one broker.
  const topics = resource.type === 'topic' ? [] : await client.admin.listTopics()
  const configs = [
    { resource: described, values: valuesFrom(entries, (source) => source === described.type) },
  ]
  return storedConfigsOf(
    { topics, configs },
    valuesFrom(entries, (source) => source !== described.type),
  )
}

export function storedConfigsOf(
  state: Pick<DescribeResourcesResponse, 'configs'> & {
    readonly topics: readonly { readonly name: string }[]
  },
  staticValues: Values,
): StoredConfigs {
  const keyOf = ({ type, name, clientId }: ConfigResource): string =>
    JSON.stringify([type, name, clientId])
  const byResource = new Map(state.configs.map(({ resource, values }) => [keyOf(resource), values]))
  return {
    topics: state.topics.map(({ name }) => name),
    brokerIds: state.configs.flatMap(({ resource }) =>
      resource.type === 'broker' ? resource.name : [],
    ),
    valuesOf: (resource) => byResource.get(keyOf(resource)) ?? {},
    staticValueOf: (key) => staticValues[key],
  }
}

/** What the responding broker's own file, or the default, gives each node setting. */
export function staticValuesOf(entries: readonly ConfigEntry[]): Values {
  return valuesFrom(entries, (source) => source === 'static' || source === 'default')
}

function valuesFrom(
  entries: readonly ConfigEntry[],
  isWanted: (source: string) => boolean,
): Values {
  const found = entries.flatMap(
    (entry) => [...(entry.synonyms ?? []), entry].find(({ source }) => isWanted(source)) ?? [],
  )
  return Object.fromEntries(found.map(({ key, value }) => [key, value]))
}
