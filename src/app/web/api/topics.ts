/** The endpoints for topics, their configuration and their records. */
import { counted } from '../../../base/counted.ts'
import { commandLine } from '../../../base/command-line.ts'
import { SluiceError } from '../../../client/errors.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { explainTopicDeletion, requireUnprotected } from '../../operations/deletion.ts'
import { topicOf, unwrap } from '../visible-topics.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { readRecords } from '../records/read-records.ts'
import { requirePermission, VisibleStatus } from '../status/visible-status.ts'
import { withoutResult, type Handlers } from './handlers.ts'
import { planProduce } from './produce.ts'
import { previewRecordLosses } from '../../operations/config-preview.ts'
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

  'DELETE /topics/{topic}': async ({ access, name }) => {
    const topic = await topicOf(access, name)
    await requirePermission(access, 'delete', 'topic', [name])
    await requireUnprotected(access.client(), name)
    const { recordCount, readers } = (await VisibleStatus.of(access)).topicRow(topic)
    const records = recordCount === null ? 'records' : counted(recordCount, 'record')
    const read =
      readers.length === 0 ? '' : ` It is consumed by ${counted(readers.length, 'group')}.`
    const { effects } = await explainTopicDeletion(access.client(), name)
    return {
      summary: [
        `Permanently deletes the topic ${name} and its ${records}.${read}`,
        ...effects,
      ].join(' '),
      command: commandLine('topic delete', [name]),
      run: withoutResult(async () => access.client().admin.deleteTopic(name, { id: topic.id })),
    }
  },

  'POST /topics/{topic}/partitions': async ({ access, name, input }) => {
    const { partitions, force = false } = input
    const before = (await topicOf(access, name)).partitions.length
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
      run: withoutResult(async () =>
        access.client().admin.createPartitions(name, partitions, { force }),
      ),
    }
  },

  'POST /topics/{topic}/elect': async ({ access, name }) => {
    const { partitions } = await topicOf(access, name)
    await requirePermission(access, 'alter', 'cluster')
    const moving = partitions
      .filter(
        ({ leader, replicas: [first], isr }) =>
          first !== undefined && first !== leader && isr.includes(first),
      )
      .map(({ partition }) => ({ topic: name, partition }))
    return {
      summary: `Elects the preferred leader for ${counted(moving.length, 'partition')} of ${name}.`,
      command: commandLine('elect preferred', [], { topic: name }),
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

  'PATCH /topics/{topic}/config': async ({ access, name, input: requested }) => {
    await topicOf(access, name)
    const changes = Object.entries(requested).map(([key, value]) => ({
      key,
      ...(value !== null && { value }),
    }))
    if (changes.length === 0)
      throw new SluiceError('INVALID_ARGUMENT', 'Specify at least one setting.')
    const edit = { resource: { type: 'topic', name } as const, changes }
    const alter = async (validateOnly: boolean): Promise<void> => {
      const resources = [edit]
      throwFirstError(
        unwrap(await access.request('alter-configs', { resources, validateOnly })).resources,
      )
    }
    await alter(true)
    // @warning requested: The preview of a config change says which records it deletes. The console needs a confirmation.
    const warnings = await previewRecordLosses(access.client(), edit)
    return {
      ...settingChanges('config', ['topic', name], requested),
      ...(warnings.length > 0 && { warnings, confirmText: name }),
      run: withoutResult(async () => alter(false)),
    }
  },

  'GET /topics/{topic}/records': async ({ access, name, input: requested }) =>
    readRecords(access, name, requested),
  'POST /topics/{topic}/search': async ({ access, name, input: requested }) =>
    readRecords(access, name, requested),

  'POST /topics/{topic}/records': planProduce,
} satisfies Partial<Handlers>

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
