/** The endpoints for topics, their configuration and their records. */
import { counted } from '../../../base/counted.ts'
import { commandLine } from '../../../base/command-line.ts'
import { SluiceError } from '../../../client/errors.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { rejectDeletion } from '../../../cluster/controller/core/topics/delete-and-grow.ts'
import { canElectPreferred } from '../../../cluster/controller/core/election/elect-leaders.ts'
import { throwItemError } from '../../../client/cluster/lost-response.ts'
import { nodeFeatures } from '../../../features/node.ts'
import { type ConfigEdit } from '../../../config/retention-cuts.ts'
import { explainTopicDeletion } from '../../operations/deletion.ts'
import {
  describeRecordLosses,
  findRecordLosses,
  RecordCounter,
} from '../../operations/record-loss.ts'
import { brokerTimeoutMs } from '../partition-offsets.ts'
import { StatusPoller } from '../status/status-poller.ts'
import { type ConfigResource } from '../../../protocol/core/api/cluster-admin.ts'
import { topicOf, unwrap } from '../visible-topics.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { readRecords } from '../records/read-records.ts'
import { requirePermission, VisibleStatus } from '../status/visible-status.ts'
import { targetChanged } from './confirmations.ts'
import { withoutResult, type Handlers, type PlannedChange } from './handlers.ts'
import { planProduce } from './produce.ts'
import { findRetentionCuts } from '../../operations/config-preview.ts'
import { protectionKey, protectionSetting } from '../../../config/deletion-protection.ts'

const unprotected = {
  key: protectionKey,
  value: 'false',
  source: 'default',
  isReadOnly: false,
  doc: protectionSetting.doc,
} as const

export const topicHandlers = {
  'GET /topics': async ({ access, input: requested }) => {
    const status = await VisibleStatus.of(access)
    return status.cluster.topics
      .map((topic) => status.topicRow(topic))
      .filter(({ isInternal }) => requested.internal === true || !isInternal)
      .toSorted((one, other) => (one.name < other.name ? -1 : 1))
  },

  'POST /topics': async ({ access, input: { name, ...options } }) => {
    const { admin } = access.client()
    await admin.createTopic(name, { ...options, validateOnly: true })
    const { partitions, replicationFactor, config = {} } = options
    const size =
      partitions === undefined
        ? 'the default number of partitions'
        : counted(partitions, 'partition')
    return {
      summary: `Creates the topic ${name} with ${size}.`,
      command: commandLine('topic create', [name], {
        partitions,
        'replication-factor': replicationFactor,
        config: pairsOf(config),
      }),
      target: {},
      run: withoutResult(async () => {
        await admin.createTopic(name, options)
        await waitForTopic(access, name)
      }),
    }
  },

  'GET /topics/{topic}': async ({ access, name }) => {
    const topic = await topicOf(access, name)
    return (await VisibleStatus.of(access)).topic(topic)
  },

  'DELETE /topics/{topic}': async ({ access, name }): Promise<PlannedChange> => {
    const topic = await topicOf(access, name)
    await requirePermission(access, 'delete', 'topic', [name])
    const features = nodeFeatures.flatMap(({ controller }) => controller ?? [])
    throwItemError(rejectDeletion({ ...access.shared.configView(), features }, name))
    access.shared.service(StatusPoller).invalidate()
    const { readers } = (await VisibleStatus.of(access)).topicRow(topic)
    const recordCount = await new RecordCounter(access.client(), brokerTimeoutMs).count(name)
    const records = recordCount === undefined ? 'records' : counted(recordCount, 'record')
    const read =
      readers.length === 0 ? '' : ` It is consumed by ${counted(readers.length, 'group')}.`
    const { effects } = await explainTopicDeletion(access.client(), name)
    return {
      summary: [
        `Permanently deletes the topic ${name} and its ${records}.${read}`,
        ...effects,
      ].join(' '),
      command: commandLine('topic delete', [name]),
      // With the exact count, a topic that is being written could never be deleted.
      target: { id: topic.id, isEmpty: recordCount === 0, isConsumed: readers.length > 0 },
      run: withoutResult(async () =>
        access
          .client()
          .admin.deleteTopic(name, { id: topic.id })
          .catch((cause: unknown) => {
            const isOther = cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_ID'
            throw isOther ? targetChanged() : cause
          }),
      ),
    }
  },

  'POST /topics/{topic}/partitions': async ({ access, name, input }): Promise<PlannedChange> => {
    const { partitions, force = false } = input
    const topic = await topicOf(access, name)
    const before = topic.partitions.length
    const request = {
      topics: [{ name, partitionCount: partitions }],
      validateOnly: true,
      ...(force && { force }),
    }
    const { topics, warnings = [] } = unwrap(await access.request('create-partitions', request))
    throwFirstError(topics)
    return {
      summary: [
        `Increases ${name} from ${before} to ${partitions} partitions. This cannot be undone, and existing keys may map to different partitions.`,
        ...warnings,
      ].join(' '),
      command: commandLine('topic alter', [name], { partitions, ...(force && { force }) }),
      target: { id: topic.id, before, warnings },
      run: withoutResult(async () =>
        access.client().admin.createPartitions(name, partitions, { force }),
      ),
    }
  },

  'POST /topics/{topic}/elect': async ({ access, name }): Promise<PlannedChange> => {
    const { id, partitions } = await topicOf(access, name)
    await requirePermission(access, 'alter', 'cluster')
    const { image } = access.shared.configView()
    const moving = partitions
      .filter(({ partition, leader, replicas: [first] }) => {
        const registration = image.topics.get(id)?.partitions.at(partition)
        return (
          first !== leader && registration !== undefined && canElectPreferred(image, registration)
        )
      })
      .map(({ partition }) => ({ topic: name, partition }))
    return {
      summary: `Elects the preferred leader for ${counted(moving.length, 'partition')} of ${name}.`,
      command: commandLine('elect preferred', [], { topic: name }),
      target: { id, moving },
      run: withoutResult(async () => {
        const elected = moving.length === 0 ? [] : await access.client().admin.electLeaders(moving)
        throwFirstError(elected.filter(({ error }) => error?.code !== 'ELECTION_NOT_NEEDED'))
      }),
    }
  },

  'GET /topics/{topic}/config': async ({ access, name }) => {
    await topicOf(access, name)
    const { resources } = unwrap(
      await access.request('describe-configs', { resources: [{ type: 'topic', name }] }),
    )
    throwFirstError(resources)
    const entries = resources[0]?.entries ?? []
    // Brokers describe the protection only where it is set, and the console can change only what is listed.
    const unset = entries.some(({ key }) => key === protectionKey) ? [] : [unprotected]
    return [...entries, ...unset].map(({ key, value, source, isReadOnly, doc }) => ({
      key,
      value,
      source,
      isReadOnly,
      doc,
    }))
  },

  'PATCH /topics/{topic}/config': async ({
    access,
    name,
    input: requested,
  }): Promise<PlannedChange> => {
    const { id } = await topicOf(access, name)
    if (Object.keys(requested).length === 0)
      throw new SluiceError('INVALID_ARGUMENT', 'Specify at least one setting.')
    const { edit, before, run } = await planConfigs(access, { type: 'topic', name }, requested)
    // @warning requested: The preview of a config change says which records it deletes. The console needs a confirmation.
    const { warnings, deletesNow } = await retentionWarnings(access, name, edit)
    return {
      ...settingChanges('config', ['topic', name], requested),
      ...(warnings.length > 0 && { warnings }),
      ...(deletesNow && { confirmText: name }),
      target: { id, before, deletesNow },
      run,
    }
  },

  'GET /topics/{topic}/records': async ({ access, name, input: requested }) =>
    readRecords(access, name, requested),
  'POST /topics/{topic}/search': async ({ access, name, input: requested }) =>
    readRecords(access, name, requested),

  'POST /topics/{topic}/records': planProduce,
} satisfies Partial<Handlers>

/** Has the controller validate a change of configs or quotas. `before` has the current values of the changed keys. */
export async function planConfigs(
  access: ClusterAccess,
  resource: ConfigResource,
  values: Readonly<Record<string, string | number | null | undefined>>,
): Promise<Pick<PlannedChange, 'run'> & { readonly edit: ConfigEdit; readonly before: unknown }> {
  const changes = Object.entries(values).map(([key, value = null]) => ({
    key,
    ...(value !== null && { value: String(value) }),
  }))
  const edit = { resource, changes }
  const alter = async (validateOnly: boolean): Promise<void> => {
    const request = { resources: [edit], validateOnly }
    throwFirstError(unwrap(await access.request('alter-configs', request)).resources)
  }
  await alter(true)
  const { resources } = unwrap(await access.request('describe-configs', { resources: [resource] }))
  throwFirstError(resources)
  const current = new Map(resources[0]?.entries.map(({ key, value }) => [key, value]))
  const before = changes.map(({ key }) => [key, current.get(key)])
  return { edit, before, run: withoutResult(async () => alter(false)) }
}

// @warning none: Words the warning of the config endpoint.
/** Names the records that a change deletes now, or else says that it deletes the topic's records sooner. */
async function retentionWarnings(
  access: ClusterAccess,
  topic: string,
  edit: ConfigEdit,
): Promise<{ readonly warnings: readonly string[]; readonly deletesNow: boolean }> {
  const client = access.client()
  const cuts = await findRetentionCuts(client, edit)
  const losses = describeRecordLosses(await findRecordLosses(client, cuts))
  // @warning none: Part of the warning above.
  if (losses.length > 0) return { warnings: losses, deletesNow: true }
  const isHarmless = cuts.length === 0 || (await new RecordCounter(client).count(topic)) === 0
  const keys = isHarmless ? [] : [...new Set(cuts.map(({ key }) => key))]
  // @warning none: Part of the warning above.
  const warnings = keys.map(
    (key) =>
      `The new ${key} deletes no record of ${topic} now, but its records are deleted sooner.`,
  )
  return { warnings, deletesNow: false }
}

/** The summary and CLI commands of a configuration or quota change. A null value unsets the key. */
export function settingChanges(
  command: 'config' | 'quota',
  owner: readonly string[],
  values: Readonly<Record<string, string | number | null>>,
): { readonly summary: string; readonly command: string } {
  const set = pairsOf(values)
  const unset = Object.keys(values).filter((key) => values[key] === null)
  const steps = [
    ['set', 'Sets', set],
    ['unset', 'Unsets', unset],
  ] as const
  const needed = steps.filter(([, , words]) => words.length > 0)
  return {
    summary: needed
      .map(([, verb, words]) => `${verb} ${words.join(', ')} for ${owner.join(' ')}.`)
      .join(' '),
    command: needed
      .map(([verb, , words]) => commandLine(`${command} ${verb}`, [...owner, ...words]))
      .join(' && '),
  }
}

function pairsOf(values: Readonly<Record<string, string | number | null>>): readonly string[] {
  return Object.entries(values).flatMap(([key, value]) => (value === null ? [] : `${key}=${value}`))
}

/**
 * This node learns of a new topic shortly after the controller responds. Wait, so that the caller's next request finds
 * it.
 */
async function waitForTopic({ shared }: ClusterAccess, name: string): Promise<void> {
  for (let attempt = 0; attempt < 100 && shared.listen.topics?.idOf(name) === undefined; attempt++)
    await sleep(shared.started.ports.clock, 20)
}

function throwFirstError(
  items: readonly { readonly error?: Pick<SluiceError, 'code' | 'message'> }[],
): void {
  const error = items.find((item) => item.error !== undefined)?.error
  if (error !== undefined) throw new SluiceError(error.code, error.message)
}
